package fanout

import (
	"time"

	"github.com/pion/rtcp"

	"srsx/proxy/meter"
)

// feedback is what a viewer's reports say about its link.
type feedback struct {
	requested uint32        // packets in NACKs
	missing   [kinds]uint32 // packets that never arrived
	roundTrip time.Duration

	reportID uint32 // the middle of the NTP time in the last sender report
	reportAt uint32 // when it was sent; see micros
}

// micros returns a clock that wraps after 71 minutes.
func micros() uint32 { return uint32(time.Now().UnixMicro()) }

func (f *feedback) noteSenderReport(ntp uint64) {
	f.reportID = uint32(ntp >> 16)
	f.reportAt = micros()
}

// noteReception reads a report block (RFC 3550, section 6.4.1).
func (f *feedback) noteReception(r rtcp.ReceptionReport) {
	const negative = 1 << 23 // duplicates make the count of lost packets fall
	for k := range kinds {
		if r.SSRC == k.ssrc() && r.TotalLost < negative {
			f.missing[k] = max(f.missing[k], r.TotalLost)
		}
	}
	if r.LastSenderReport == 0 || r.LastSenderReport != f.reportID {
		return
	}
	elapsed := time.Duration(int32(micros()-f.reportAt)) * time.Microsecond
	held := time.Duration(r.Delay) * time.Second >> 16
	if elapsed > held {
		f.roundTrip = elapsed - held
	}
}

// ViewerLink implements [meter.ViewerProbe]. Nothing waits for a viewer, so a narrow link shows as loss.
func (v *Viewer) ViewerLink() (meter.Link, time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f := &v.feedback
	return meter.Link{
		Datagrams: true, RoundTrip: f.roundTrip,
		Packets: v.outputs[Audio].packets + v.outputs[Video].packets,
		Lost:    max(f.requested, f.missing[Audio]+f.missing[Video]),
	}, 0
}

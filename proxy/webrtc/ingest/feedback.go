package ingest

import (
	"slices"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtcp"
)

// reporter is this peer's SSRC in its feedback to the encoder.
const reporter = 1

// feedback holds when each kind of RTCP last went to the encoder.
type feedback struct {
	arrivals *twcc.Recorder // from which the encoder estimates its line

	requestedAt, congestionAt, reportedAt, keyFrameAt time.Duration

	senders        []senderReport // the newest of each SSRC, because one may come before its track's first packet
	originWantsKey bool
}

// reception is what the reports on one track need (RFC 3550 section 6.4).
type reception struct {
	expected, lost                 uint32 // packets, before any repair
	expectedAtReport, lostAtReport uint32
}

// senderReport ties a track's timestamps to the encoder's clock, and so keeps sound and picture together.
type senderReport struct {
	source, stamp uint32
	ntp           uint64
	at            time.Duration // when it came; 0: there is none
}

// count notes a packet that is the newest so far.
func (r *reception) count(missing int) {
	r.expected += uint32(missing) + 1
	r.lost += uint32(missing)
}

func (p *Publisher) noteSender(report *rtcp.SenderReport, now time.Duration) {
	const maxSenders = 8

	video := p.tracks[0]
	if report.SSRC == video.source && p.senderOf(video).at == 0 {
		video.needsKey = true // SRS has dropped the pictures so far
	}

	f := &p.feedback
	f.senders = slices.DeleteFunc(f.senders, func(s senderReport) bool { return s.source == report.SSRC })
	if len(f.senders) < maxSenders {
		f.senders = append(f.senders, senderReport{source: report.SSRC, stamp: report.RTPTime, ntp: report.NTPTime, at: now})
	}
}

// senderOf returns the newest report on a track, or the zero value.
func (p *Publisher) senderOf(t *track) senderReport {
	for _, s := range p.feedback.senders {
		if s.source == t.source {
			return s
		}
	}

	return senderReport{}
}

// sendFeedback sends what is due. Each packet has its own datagram, because ffmpeg reads only the first.
func (p *Publisher) sendFeedback(now time.Duration) {
	f := &p.feedback

	if isDue(&f.requestedAt, now, requestStep/4) {
		for _, t := range p.tracks {
			p.tellEncoder(t.request(now))
		}
	}

	if isDue(&f.congestionAt, now, feedbackInterval) {
		for _, report := range f.arrivals.BuildFeedbackPacket() {
			p.tellEncoder(report)
		}
	}

	if isDue(&f.reportedAt, now, reportInterval) {
		p.tellEncoder(p.receiverReport(now))
	}

	if p.isKeyFrameDue(now) {
		f.originWantsKey = false
		f.keyFrameAt = now
		p.tellEncoder(&rtcp.PictureLossIndication{SenderSSRC: reporter, MediaSSRC: p.tracks[0].source})
	}
}

// isDue sets last to now if an interval has passed since then.
func isDue(last *time.Duration, now, interval time.Duration) bool {
	if now-*last < interval {
		return false
	}
	*last = now

	return true
}

// isKeyFrameDue keeps key frames coming while players change origins. A browser sends them only on request.
func (p *Publisher) isKeyFrameDue(now time.Duration) bool {
	video := p.tracks[0]
	waited := now - p.feedback.keyFrameAt
	if !video.isVideo() || video.first == 0 || waited < keyFrameInterval {
		return false
	}

	isWanted := video.needsKey
	for _, l := range p.links {
		isWanted = isWanted || l.wantsKeyFrames(now)
	}

	return p.feedback.originWantsKey || (isWanted && waited >= keyFrameRetry)
}

func (p *Publisher) receiverReport(now time.Duration) rtcp.Packet {
	const maxLost = 1<<23 - 1

	report := &rtcp.ReceiverReport{SSRC: reporter}
	for _, t := range p.tracks {
		r := &t.reception
		if r.expected == r.expectedAtReport {
			continue
		}

		block := rtcp.ReceptionReport{
			SSRC: t.source, LastSequenceNumber: uint32(t.end() - 1), TotalLost: min(r.lost, maxLost),
			FractionLost: uint8(uint64(r.lost-r.lostAtReport) << 8 / uint64(r.expected-r.expectedAtReport)),
		}
		if sender := p.senderOf(t); sender.at != 0 {
			block.LastSenderReport = uint32(sender.ntp >> 16)
			block.Delay = uint32((now - sender.at) << 16 / time.Second)
		}

		r.expectedAtReport = r.expected
		r.lostAtReport = r.lost
		report.Reports = append(report.Reports, block)
	}

	return report
}

// tellEncoder ignores nil.
func (p *Publisher) tellEncoder(report rtcp.Packet) {
	if report == nil {
		return
	}

	if sealed := p.keys.EncryptRTCP(report); sealed != nil {
		p.send(sealed, nil)
	}
}

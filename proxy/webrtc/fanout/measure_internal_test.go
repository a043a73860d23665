package fanout

import (
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/pion/rtcp"

	"srsx/proxy/meter"
)

func TestReportsTellRoundTripAndLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var v Viewer
		v.feedback.noteSenderReport(0x1111_2222_3333_4444)
		time.Sleep(540 * time.Millisecond)
		v.onReportsLocked([]rtcp.ReceptionReport{
			{SSRC: Video.ssrc(), TotalLost: 7, LastSenderReport: 0x2222_3333, Delay: 1 << 15},
			{SSRC: Audio.ssrc(), TotalLost: 0xffffff, LastSenderReport: 0x2222_0000}, // -1, and an older report
		}, nil)
		if link, _ := v.ViewerLink(); link.RoundTrip != 40*time.Millisecond || link.Lost != 7 {
			t.Errorf("link = %+v; want 40 ms and 7 lost packets", link)
		}
	})
}

func TestMeasuringAViewerTakesLittleMemory(t *testing.T) {
	if size := unsafe.Sizeof(feedback{}) + unsafe.Sizeof(meter.Session{}); size > 200 {
		t.Errorf("%d bytes; want at most 200", size)
	}
}

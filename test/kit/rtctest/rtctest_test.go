package rtctest_test

import (
	"testing"

	"srsx/test/kit/rtctest"
	"srsx/test/kit/waittest"
)

// Proxy tests rely on these origins working without a proxy.
func TestOriginsServe(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]rtctest.Config{"as SRS": {}, "full ICE": {Full: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := rtctest.Start(t, config)
			base := "http://" + o.API() + "/rtc/v1/"
			rtctest.Publish(t, rtctest.Dial{URL: base + "whip/?app=live&stream=cam"})
			player := rtctest.Play(t, rtctest.Dial{URL: base + "whep/?app=live&stream=cam"})
			waittest.Eventually(t, "packets at the player", func() bool { return len(player.Received()) > 100 })
			if status := player.Delete(t, player.Resource); status != 200 {
				t.Errorf("DELETE = %d; want 200", status)
			}
		})
	}
}

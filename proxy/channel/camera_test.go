package channel_test

import (
	"context"
	"testing"
	"time"

	"srsx/proxy/channel"
	"srsx/proxy/channel/camera"
	"srsx/proxy/media/splice"
)

const cameraAddress = "rtsp://main"

// cameraConnection announces the sound of its encoder.
type cameraConnection struct{ *connection }

func (c cameraConnection) AnnouncedSound() []byte { return c.encoder.audioHeader() }
func (cameraConnection) LeftOut() camera.Error    { return camera.Error{} }

// Next leaves out the header of sound that has not started.
func (c cameraConnection) Next() (m splice.Message, err error) {
	m, err = c.connection.Next()
	c.studio.do(func() {
		if m.Type == c.encoder.lost {
			m = splice.Message{}
		}
	})

	return m, err
}

// openCamera takes as long as the studio's cameras need to wake up.
func (s *studio) openCamera(ctx context.Context, name string) (channel.Source, error) {
	time.Sleep(s.wakeTime)

	c, err := s.open(ctx, name)
	return cameraConnection{c}, err
}

func TestAnnouncedSoundThatStartsLateNeedsNoNewPublication(t *testing.T) {
	inStudio(t, usual(), func(s *studio) {
		s.send("main")
		s.lose("main", splice.Audio)
		c := s.start(channel.Spec{Inputs: []channel.Input{input(t, cameraAddress)}})

		time.Sleep(20 * second)
		s.expectInput(c, 0, channel.OnAir, "")
		s.lose("main", 0)
		time.Sleep(5 * second)

		s.expect("main")
		s.expectInput(c, 0, channel.OnAir, "")
	})
}

func TestSlowCameraIsComingUntilItFails(t *testing.T) {
	for address, want := range map[string]channel.State{cameraAddress: channel.OnAir, "rtsp://missing": channel.Down} {
		inStudio(t, usual(), func(s *studio) {
			s.wakeTime = 20 * second
			s.send("main")
			c := s.start(channel.Spec{Inputs: []channel.Input{input(t, address)}})

			time.Sleep(15 * second)
			s.expectInput(c, 0, channel.Connecting, "no picture yet")
			wasComing := c.Status().IsComing

			time.Sleep(10 * second)
			s.expectInput(c, 0, want, "")
			if !wasComing || (want == channel.Down && c.Status().IsComing) {
				t.Errorf("%s is coming: %t, and then %t", address, wasComing, c.Status().IsComing)
			}
			c.Stop()
		})
	}
}

package agent_test

import (
	"errors"
	"io"
	"net/http"
	"os"
	"testing"
	"time"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
)

func TestViewersAreToldOfAnotherCodec(t *testing.T) {
	t.Parallel()
	aac := mediatest.Tag{Type: mediatest.TypeAudio, Data: []byte("\xaf\x01sound")}

	for _, role := range []string{"proxy", "both"} {
		for name, other := range map[string]mediatest.Tag{
			"MP3":   {Type: mediatest.TypeAudio, Timestamp: 40, Data: []byte("\x2f\xff\xfb\x90\x00")},
			"H.265": {Type: mediatest.TypeVideo, Timestamp: 40, Data: []byte("\x93hvc1picture")},
		} {
			t.Run(role+" "+name, func(t *testing.T) {
				t.Parallel()
				p := agenttest.Start(t, agenttest.Options{Flags: []string{"-role", role}})
				p.StartOrigin(t, origintest.Config{})
				send := publishTags(t, p)
				pattern := mediatest.NewPattern("cam")
				send(append(pattern.Head(), pattern.Next(), aac)...)

				player := p.Play(t, "cam")
				_ = player.SetReadDeadline(time.Now().Add(agenttest.Timeout))
				_, _, err := player.NextFrame()
				if err != nil {
					t.Fatal(err)
				}

				response, err := (&http.Client{Timeout: agenttest.Timeout}).Get("http://" + p.HTTP + "/live/cam.flv")
				if err != nil {
					t.Fatal(err)
				}
				defer response.Body.Close()
				_, _ = response.Body.Read(make([]byte, 1)) // the viewer has joined

				send(other)
				_, err = io.Copy(io.Discard, response.Body)
				if err != nil {
					t.Fatalf("the FLV body has no proper end: %v", err)
				}

				for err == nil {
					_, err = player.NextTag()
				}
				if errors.Is(err, os.ErrDeadlineExceeded) {
					t.Error("the RTMP player stays connected")
				}
			})
		}
	}
}

// publishTags publishes live/cam, and returns the function that sends its media.
func publishTags(t *testing.T, p *agenttest.Peer) func(...mediatest.Tag) {
	t.Helper()

	encoder, err := p.Connect(t, "")
	if err == nil {
		t.Cleanup(encoder.Close)
		err = encoder.Publish("cam")
	}
	if err != nil {
		t.Fatal(err)
	}

	return func(tags ...mediatest.Tag) {
		for _, tag := range tags {
			err = encoder.WriteTag(tag)
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

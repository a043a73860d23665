package channel_test

import (
	"io"
	"testing"
	"time"

	"srsx/proxy/edge"
)

func TestInterruptedInputFailsOnlyByItsSilence(t *testing.T) {
	for pause, want := range map[time.Duration]string{0: "main", 400 * ms: "main", 3 * second: "main backup"} {
		encoders := usual()
		inStudio(t, encoders, func(s *studio) {
			s.send("main", "backup")
			s.start(s.spec("main", "backup", "slate"))
			time.Sleep(3 * second)

			s.do(func() { encoders[0].hiccup = edge.InterruptedError{Cause: io.ErrUnexpectedEOF, RetryAfter: pause} })
			time.Sleep(4 * second)

			s.expect(want)
			s.do(func() {
				if opened := encoders[0].opened; opened != 1 {
					t.Errorf("after %s the input was opened %d times; want once", pause, opened)
				}
			})
		})
	}
}

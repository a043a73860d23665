package admin

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"srsx/lb"
)

func TestSignatureIsValidForDaysAsAKeyIs(t *testing.T) {
	for text, want := range map[string]time.Duration{"7d": 7 * 24 * time.Hour, "48h": 48 * time.Hour, "0d": 0, "10ms": 0} {
		var got time.Duration
		sign := Signer(func(_ SignRequest, _ lb.Stream, until time.Time, _ string) (Signed, error) {
			got = time.Until(until).Round(time.Hour)
			return Signed{}, nil
		})

		body := strings.NewReader(`{"stream": "live/cam", "for": "` + text + `"}`)
		request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/api/v1/sign", body)
		request.Header.Set("Content-Type", "application/json")

		_, err := sign.serve(request)

		if got != want || (err != nil) != (want == 0) {
			t.Errorf("%s gives %v and the error %v; want %v", text, got, err, want)
		}
	}
}

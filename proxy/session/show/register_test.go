package show_test

import (
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/session/show"
)

// The soak is too short to see these rows go.
func TestRowsExpireAfterADay(t *testing.T) {
	row := lb.Item{Revision: uint64(time.Now().UnixMilli())}

	at, _ := show.Tables()[0].Expiry(row)
	if kept := at.Sub(row.Written()); kept != 24*time.Hour {
		t.Errorf("a row is kept for %v", kept)
	}
}

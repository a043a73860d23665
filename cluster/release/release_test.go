package release

import (
	"errors"
	"strings"
	"testing"
)

func TestOnlyOldReleasesAreRefused(t *testing.T) {
	for _, old := range []Announcement{
		{Version: "v0.6.0+6ce90a8d"},
		{Version: "v0.6.0"},
		{Version: "0.5.0+1a2b3c4d.dirty"},
		{Version: "v0.1.0-dev"},
		{Version: "9223dada-dirty"},
		{Version: "v0.0.0-20261227101010-c09832381a2b"},
		{Version: "packaged", LacksFields: true},
		{LacksFields: true},
	} {
		old.Name = "edge-7"

		err := Check(old)
		if !errors.Is(err, ErrTooOld) {
			t.Fatalf("Check(%+v) = %v; want ErrTooOld", old, err)
		}

		for _, part := range []string{old.Name, old.Version, "upgrade them to 0.7.0 first", "stop all such peers"} {
			if !strings.Contains(err.Error(), part) {
				t.Errorf("%q lacks %q", err, part)
			}
		}
	}

	for _, version := range []string{
		"v0.7.0+7b0e9835", "v0.7.0", "v0.8.0", "v0.60.0", "v10.6.0", "7b0e9835", "dev", "", "0.0.1", "v0.6.0-412-g7b0e9835",
	} {
		if err := Check(Announcement{Name: "a", Version: version}); err != nil {
			t.Errorf("%q is refused: %v", version, err)
		}
	}
}

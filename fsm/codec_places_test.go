package fsm

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestPlaceRunIsCompact(t *testing.T) {
	var places []Command
	names := 0
	for i := range 256 {
		name := fmt.Sprintf("camera-%08x", i)
		names += len(name)
		places = append(places, Place{
			Stream: named(name), Origin: OriginID(fmt.Sprintf("origin-%d", i%10)), Incarnation: incarnation("1"), Holder: peerA, Publish: i%2 == 0,
		})
	}
	size := len(AppendBatch(nil, epoch, places))
	if limit := names + 3*len(places) + 500; size > limit {
		t.Errorf("%d placements take %d bytes; want %d at most", len(places), size, limit)
	}
}

func TestReadPlacesRefuses(t *testing.T) {
	const (
		head  = "\x02\x00\x02" // a batch of two commands
		first = "\x00\x01v\x01a\x01n" + "\x00\x01o\x00\x00\x00"
	)
	for name, c := range map[string]struct{ bytes, says string }{
		"good":                {head + "\x11\x02\x01h\x01" + first + "\x00\x01m\x01", ""},
		"one":                 {head + "\x11\x01\x01h\x01" + first, "single command"},
		"more than the batch": {head + "\x11\x03\x01h\x01" + first, "count of places is 3"},
		"unknown app":         {head + "\x11\x02\x01h\x01" + first + "\x02\x01m\x01", "number of vhost and app is 2"},
		"unknown origin":      {head + "\x11\x02\x01h\x01" + first + "\x00\x01m\x04", "number of origin is 4"},
		"cut off":             {head + "\x11\x02\x01h\x01" + first, "not a number"},
	} {
		_, commands, err := DecodeBatch([]byte(c.bytes))
		switch {
		case c.says == "" && (err != nil || len(commands) != 2):
			t.Errorf("%s: DecodeBatch = %v, %v; want two commands", name, commands, err)
		case c.says != "" && (!errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), c.says)):
			t.Errorf("%s: DecodeBatch = %v, %v; want ErrCorrupt that says %q", name, commands, err, c.says)
		}
	}
}

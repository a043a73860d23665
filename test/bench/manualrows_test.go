//go:build full

package bench

import (
	"fmt"
	"slices"
	"strings"
)

// manualRows names the rows that performance.md shows: one for each thing that sizes a fleet, and the worst ones.
// The README repeats some of them, and scale.md draws on all rows.
func manualRows() []string {
	return []string{
		"30 encoders of 2 Mbit/s, % of a core",
		"the same with 150 HTTP-FLV viewers, % of a core",
		"RTMP publish, 200 sessions of 2 Mbit/s, s of a core/GB",
		"RTMP play, 200 sessions of 2 Mbit/s in bursts, s of a core/GB",
		"RTMP play, 200 sessions of 2 Mbit/s, median latency in ms",
		"RTMP play, KB of memory",
		"HTTP-FLV, us of a core to connect",
		"RTMP, 1000 viewers of 2 Mbit/s, s of a core/GB",
		"RTMP, 1000 viewers of 2 Mbit/s, median latency in ms",
		"RTMPS publish, 100 sessions of 2 Mbit/s, s of a core/GB",
		"HTTPS-FLV, 250 viewers of 2 Mbit/s, s of a core/GB",
		"new, ECDSA P-256, us of a core each",
		"new, RSA-2048, us of a core each",
		"playlist, an hls_ctx per viewer, us of a core each",
		"viewers, playlists and segments of 2 Mbit/s, s of a core/GB",
		"viewers with TLS, playlists and segments of 2 Mbit/s, s of a core/GB",
		"one viewer for each of 200 streams of 0.6 Mbit/s, s of a core/GB",
		"cached playlist, us of a core each",
		"viewers of 2 Mbit/s, veth without offloads, s of a core/GB", // as many as the machine carries
		"5 encoders of 6 Mbit/s to MediaMTX, s of a core/GB",
		"by TCP, % of a core", // RTSP
		"by UDP, % of a core",
		"CPU time, % of a core",
		"memory, MB",
		"delay from encoder to viewer, median, ms",
		"FLV at an edge, 50 viewers, s of a core/GB",
		"cached playlists, us of a core each",
		"SRT publish, 100 flows, us of a core a datagram",
		"2048 callers, placements a second",
		"the leader is killed (9 rounds), ms",
		"the leader freezes (3 rounds), ms",
	}
}

// label is the text of a row's first cell.
func (r comparison) label() string { return r.what + ", " + r.unit }

// only returns the table with just the rows whose label ends in one of the given ones.
func (c *relayTable) only(labels []string) *relayTable {
	shorter := *c
	shorter.rows = slices.DeleteFunc(slices.Clone(c.rows), func(r comparison) bool {
		return !slices.ContainsFunc(labels, func(end string) bool { return strings.HasSuffix(r.label(), end) })
	})

	return &shorter
}

// missingRows returns an error for each row of the manual that the run lacks, as after a change of its label.
func (r *report) missingRows() (errs []error) {
	for _, label := range r.shown {
		hasRow := func(c *relayTable) bool { return len(c.only([]string{label}).rows) > 0 }
		if !slices.ContainsFunc(r.tables, hasRow) {
			errs = append(errs, fmt.Errorf("no table has the row %q", label))
		}
	}

	return errs
}

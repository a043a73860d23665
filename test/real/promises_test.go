//go:build full

package real

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/realorigin"
)

// promisesPage has the only copy of the table.
const promisesPage = "../../docs/reference/promises.md"

// The rows of the table, by their first cell.
const (
	undisturbedRow = "nothing, a hot restart, or the end of a peer that the stream does not pass"
	moveRow        = "a drain or a move"
	crashRow       = "the origin dies or restarts"
	hangRow        = "the origin hangs"
	onlyHangRow    = "the only origin hangs for 12 s"
	encoderRow     = "the encoder reconnects within 2 s, also because its peer ends"
	udpEncoderRow  = "the peer of an SRT or WebRTC encoder dies"
	upstreamRow    = "the proxy behind an edge ends"
	ownPeerRow     = "the viewer's own peer ends"
	powerRow       = "a host loses power"
	rebootRow      = "a host reboots"
)

// analysisTime is how long MediaMTX reads a new publisher before it serves viewers.
const analysisTime = 2 * time.Second

// limits is a cell of the table, or the sum of several.
type limits struct {
	loss, pause time.Duration
	reconnects  bool
	rewinds     int
	repeated    time.Duration
}

// promises holds the text of the cells, by row and protocol.
type promises map[string]map[protocol]string

// cell matches "0 / 2 s" and "2 GOP + 3 s / GOP + 4 s, reconnects".
var cell = regexp.MustCompile(`^(0|(?:(?:\d )?GOP \+ )?\d+ s) / ((?:(?:\d )?GOP \+ )?\d+ s)(, reconnects)?(, new timestamps)?$`)

func readPromises(t *testing.T) promises {
	page, err := os.ReadFile(promisesPage)
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "\n| event |")
	table, _, _ = strings.Cut(table, "\n\n")
	lines := strings.Split(table, "\n")
	columns := strings.Split(lines[0], "|")
	p := make(promises)
	for _, line := range lines[min(2, len(lines)):] {
		cells := strings.Split(strings.Trim(line, "| "), " | ")
		p[cells[0]] = make(map[protocol]string)
		for i, text := range cells[1:] {
			for name := range strings.SplitSeq(columns[i], ",") {
				p[cells[0]][protocol(strings.TrimSpace(name))] = text
			}
		}
	}
	for _, row := range []string{undisturbedRow, moveRow, crashRow, hangRow, onlyHangRow, encoderRow, udpEncoderRow, upstreamRow, ownPeerRow, powerRow, rebootRow} {
		for _, by := range []protocol{rtmp, flv, ts, hls, srt, webRTC} {
			if !cell.MatchString(p[row][by]) {
				t.Fatalf("%s: row %q has %q for %s; want a cell that matches %s", promisesPage, row, p[row][by], by, cell)
			}
		}
	}
	return p
}

// to returns the sum of what a viewer is promised.
func (p promises) to(v *viewer, s *show) (sum limits) {
	gop := s.gop()
	if v.protocol == hls && s.hidesKeyFramesFromSRS() {
		gop = gop * 21 / 10 // hls_aof_ratio
	}
	getsNewTS := v.protocol == srt && s.is(realorigin.MediaMTX) && !s.bothRoles
	isFannedOut := v.place == atEdge || s.bothRoles
	rows := v.rows
	if len(rows) == 0 {
		rows = []string{undisturbedRow}
	}
	for i, row := range rows {
		parts := cell.FindStringSubmatch(p[row][v.protocol])
		sum.loss += amount(parts[1], gop)
		sum.pause += amount(parts[2], gop)
		changesOrigins := slices.Contains([]string{moveRow, crashRow, hangRow}, row)
		staysAtEdge := isFannedOut && changesOrigins
		sum.reconnects = sum.reconnects || (parts[3] != "" && !staysAtEdge)
		if s.terminates && (changesOrigins || row == onlyHangRow) {
			sum.loss += gop
			sum.pause += gop
		}
		if s.terminates && row == onlyHangRow && s.is(realorigin.SRS) { // the shows set stun_timeout 5
			sum.loss += 500 * time.Millisecond
		}
		if getsNewTS && changesOrigins {
			sum.loss += gop
			sum.pause += gop
			sum.rewinds++
			sum.repeated += 250 * time.Millisecond
		}
		if v.protocol == srt && s.passphrase != "" && row == moveRow { // the peer cannot align what it cannot read
			sum.loss += gop
			sum.pause += gop
			sum.rewinds++
			sum.repeated += 250 * time.Millisecond
		}
		if s.uses(realorigin.MediaMTX) && slices.Contains([]string{crashRow, hangRow, encoderRow, udpEncoderRow}, row) {
			sum.loss += gop // its viewers miss the first key frame; see analysisTime
			sum.pause += gop
			keepsTracks := s.terminates && changesOrigins
			sum.reconnects = sum.reconnects || (v.protocol == srt && s.encoder == webRTC && !keepsTracks)
		}
		if s.uses(realorigin.SRS) && s.encoder == webRTC && !s.terminates && v.protocol != webRTC && row == encoderRow {
			const twoSenderReports = 2 * time.Second // SRS converts nothing before
			sum.loss += twoSenderReports
			sum.pause += twoSenderReports
		}
		movesAfterReturn := row == moveRow && i > 0 && rows[i-1] == encoderRow
		if s.is(realorigin.MediaMTX) && v.protocol == hls && movesAfterReturn {
			sum.loss += gop
		}
		if parts[4] != "" {
			sum.rewinds++
		}
	}

	if v.protocol == hls {
		sum.loss += s.unwatchedTime(killOrigin, hangOrigin, restartOrigin) + s.unjoinedSound()
	} else if s.unwatchedTime(killOrigin, hangOrigin, restartOrigin, drain, move) > 0 { // the media of the whole pause has waited at the old origin
		sum.loss = max(sum.loss, 2*s.downtime(viewersLine, edgesLine)+gop)
	}

	sum.pause += 2 * s.downtime(s.legs()...) // TCP doubles the time between its attempts
	return sum
}

// unjoinedSound is a condition of docs/reference/promises.md. An edge changes proxies when its line is down.
func (s *show) unjoinedSound() time.Duration {
	const audioDelay = 300 * time.Millisecond // nginx-rtmp's hls_max_audio_delay

	mayChangeProxies := s.deployment != onePeer && s.downtime(edgesLine) > 0
	if s.uses(realorigin.Nginx) && mayChangeProxies && s.unwatchedTime(drain, move) > 0 {
		return audioDelay
	}

	return 0
}

// unwatchedTime is how long the viewers have been cut off when one of the actions happens. No proxy has the media of that time.
func (s *show) unwatchedTime(actions ...action) (sum time.Duration) {
	var before event
	for _, e := range s.events {
		isCutOff := (before.leg == viewersLine || before.leg == edgesLine) && e.after < 2*before.length
		if isCutOff && slices.Contains(actions, e.action) {
			sum += e.after
		}

		before = e
	}

	return sum
}

// amount reads a time that [cell] has matched.
func amount(text string, gop time.Duration) (sum time.Duration) {
	factor := 1
	for word := range strings.FieldsSeq(text) {
		switch word {
		case "GOP":
			sum += time.Duration(factor) * gop
		case "s":
			sum += time.Duration(factor) * time.Second
		default:
			factor, _ = strconv.Atoi(word)
		}
	}
	return sum
}

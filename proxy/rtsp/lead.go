package rtsp

import (
	"hash/crc32"
	"slices"
	"time"

	"srsx/proxy/transport/rtspwire"
)

const (
	leadTime     = 400 * time.Millisecond // has several frames of each track, so one late or repeated frame cannot mislead
	meetInterval = 50 * time.Millisecond  // between two searches
	maxLead      = 16 << 20               // bytes: 5 s at 25 Mbit/s
	maxMarks     = 512                    // of each origin
)

// lead is what a player's next origin has sent ahead. Each origin has its own sequence numbers, and may have its own
// timestamps. So only equal payloads show where the two meet:
//
//	sent to the player   a b c d
//	lead                     c d e f     the player goes on with e
type lead struct {
	packets rtspwire.Frames
	began   time.Time // at its first packet
	clocks  []clock   // by track

	marks, sent []mark
	searchedAt  time.Time
	hasMet      bool
}

// mark stands for the last packet of a frame.
type mark struct {
	content
	position
}

type content struct {
	track    int
	checksum uint32
}

// position is the place of a packet in its track, or the difference between two places.
type position struct {
	sequence uint16
	stamp    uint32
}

// meeting says what to add to the positions of a track's lead.
type meeting struct {
	isFound bool
	offset  position
	doubt   int // frames between the place where it was found and the place where it was expected
}

func newLead(tracks int) *lead { return &lead{clocks: make([]clock, tracks)} }

func (l *lead) isFull() bool { return len(l.packets) >= maxLead }

func (l *lead) add(line *timeline, p rtpPacket, now time.Time) {
	if l.began.IsZero() {
		l.began = now
	}

	l.packets = rtspwire.AppendFrame(l.packets, line.channel, p)

	if p.payloadType() == line.payloadType {
		l.clocks[line.channel/2].note(p.stamp(), now, line.rate)
		l.marks = appendMark(l.marks, line, p)
	}
}

// noteSent takes a packet of the current origin, as the player has got it.
func (l *lead) noteSent(line *timeline, p rtpPacket) { l.sent = appendMark(l.sent, line, p) }

func appendMark(marks []mark, line *timeline, p rtpPacket) []mark {
	if line.hasPictures() && !p.isMarked() {
		return marks
	}

	if len(marks) == maxMarks {
		marks = marks[1:]
	}

	return append(marks, mark{content{line.channel / 2, crc32.ChecksumIEEE(p.payload())}, position{p.sequence(), p.stamp()}})
}

// hasJustMet reports once that all sound and pictures overlap. A track of data may rest for long.
func (l *lead) hasJustMet(lines []timeline, now time.Time) bool {
	if l.hasMet || now.Sub(l.searchedAt) < meetInterval {
		return false
	}

	l.searchedAt = now

	for i, m := range l.meet() {
		if !m.isFound && lines[i].kind != "application" {
			return false
		}
	}

	l.hasMet = true

	return true
}

// meet returns a meeting for each track. Silence and still pictures repeat their payloads. Of those it takes the pair
// that agrees best with the order of all frames.
func (l *lead) meet() []meeting {
	meetings := make([]meeting, len(l.clocks))
	shift := l.shift()

	for j, next := range l.marks {
		best := &meetings[next.track]

		for i, sent := range l.sent {
			doubt := max(i-j-shift, j+shift-i)
			if sent.content == next.content && (!best.isFound || doubt <= best.doubt) {
				*best = meeting{true, position{sent.sequence - next.sequence, sent.stamp - next.stamp}, doubt}
			}
		}
	}

	return meetings
}

// shift returns the index in sent minus that in marks, for a frame that each has exactly once. Without such a frame,
// it assumes that both origins are equally fast.
func (l *lead) shift() int {
	counts := make(map[content]int)
	for _, m := range slices.Concat(l.sent, l.marks) {
		counts[m.content]++
	}

	for j, next := range slices.Backward(l.marks) {
		i := slices.IndexFunc(l.sent, func(sent mark) bool { return sent.content == next.content })
		if i >= 0 && counts[next.content] == 2 {
			return i - j
		}
	}

	return len(l.sent) - len(l.marks)
}

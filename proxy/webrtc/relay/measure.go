package relay

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"srsx/proxy"
	"srsx/proxy/media/describe"
	"srsx/proxy/meter"
)

// A relayed session is encrypted from end to end. SRTP leaves the header of each packet readable, with
// its sequence number and timestamp. SRTCP hides the reports, and so the round trip to the client.

// startMeasuring reports the flow to its session's meter. f.mu is held.
func (f *flow) startMeasuring(session proxy.Session) {
	if local, ok := f.upstream.(localUpstream); ok {
		probe, _ := local.Endpoint.(meter.ViewerProbe) // a publisher measures itself
		session.Meter().MeasureViewer(probe)
		return
	}
	if !f.ticket.Publish {
		session.Meter().MeasureViewer(f)
		return
	}
	o := &publisherObserver{clock: &f.relay.clock, meter: session.Meter()}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.tap.Start(o.meter, o)
	o.tap.Reader.SetFormats(f.ticket.Formats)
	f.publisher.Store(o)
}

// observeOrigin notes SRTP, SRTCP or DTLS from the origin.
func (f *flow) observeOrigin(b []byte) {
	if o := f.publisher.Load(); o != nil {
		o.fromOrigin()
	} else if !f.local && describe.IsRTP(b) {
		f.player.note(b)
	}
}

// playerObserver counts the packets that the origin sends again, which a relayed player must have asked for.
type playerObserver struct {
	packets, resent atomic.Uint32
	// sources holds, for sound and picture, the SSRC, the bit inUse and the highest sequence number. Only the
	// reader of the origin's socket uses it.
	sources [2]atomic.Uint64
}

func (o *playerObserver) note(b []byte) {
	const inUse, sequenceBits = 1 << 16, 1<<16 - 1
	o.packets.Add(1)
	sequence := binary.BigEndian.Uint16(b[2:])
	source := uint64(binary.BigEndian.Uint32(b[8:]))<<32 | inUse
	for i := range o.sources {
		known := o.sources[i].Load()
		if known != 0 && known&^sequenceBits != source {
			continue
		}
		if known != 0 && int16(sequence-uint16(known)) <= 0 {
			break
		}
		o.sources[i].Store(source | uint64(sequence))
		return
	}
	o.resent.Add(1) // an old number, or a further source, as for RTX (RFC 4588)
}

// ViewerLink implements [meter.ViewerProbe]. A silent player expects no media: the origin may give it up long before
// this peer does (RFC 7675 section 5.1).
func (f *flow) ViewerLink() (meter.Link, time.Duration) {
	isSilent := f.relay.clock.Load()-f.lastSeen.Load() > int64(checkSilence)

	return meter.Link{Datagrams: true, Packets: f.player.packets.Load(), Lost: f.player.resent.Load(), Resting: isSilent}, 0
}

// publisherObserver is the [meter.PublisherProbe] of a publisher. Its methods do nothing on nil.
type publisherObserver struct {
	clock *atomic.Int64 // see Relay.clock
	meter *meter.Session

	mu                     sync.Mutex // guards what follows
	tap                    meter.Tap
	packets, lost, replies uint32
	reports                reportPace

	check     transactionID // the last one that went to the origin
	checkedAt time.Time     // zero once it is answered
	roundTrip time.Duration // to the origin
}

// fromClient notes SRTP, SRTCP or DTLS.
func (o *publisherObserver) fromClient(b []byte) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if !describe.IsRTP(b) {
		o.replies++
		return
	}
	missing := uint32(o.tap.RTP(b))
	o.packets += 1 + missing
	o.lost += missing
	o.reports.noteMedia(o.clock.Load())
}

func (o *publisherObserver) fromOrigin() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.reports.noteReport(o.clock.Load())
}

// noteCheck notes an ICE check on its way from the client to the origin.
func (o *publisherObserver) noteCheck(id transactionID) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.replies++
	o.check = id
	o.checkedAt = time.Now()
}

// noteAnswer notes the origin's response to a check.
func (o *publisherObserver) noteAnswer(id transactionID) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if id == o.check && !o.checkedAt.IsZero() {
		o.roundTrip = time.Since(o.checkedAt)
		o.checkedAt = time.Time{}
	}
}

// Links implements [meter.PublisherProbe].
func (o *publisherObserver) Links() (encoder, origin meter.Link) {
	o.mu.Lock()
	defer o.mu.Unlock()
	encoder = meter.Link{Datagrams: true, Packets: o.packets, Lost: o.lost, Replies: o.replies}
	origin = meter.Link{Datagrams: true, RoundTrip: o.roundTrip, Unanswered: o.reports.overdue(o.clock.Load())}
	return encoder, origin
}

// Media implements [meter.PublisherProbe].
func (o *publisherObserver) Media() describe.Media {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.tap.Reader.Media()
}

// reportPace tells when an origin's reports are overdue. Origins send them between ten times a second and
// never, so it learns the pace from the start of the session. Times are those of Relay.clock.
type reportPace struct {
	began        int64         // the first media
	waitingSince int64         // the first media after the last report; 0: none
	usual        time.Duration // the longest wait while learning
	count        int           // waits that ended while learning
}

func (p *reportPace) noteMedia(now int64) {
	if p.began == 0 {
		p.began = now
	}
	if p.waitingSince == 0 {
		p.waitingSince = now
	}
}

func (p *reportPace) noteReport(now int64) {
	if p.waitingSince != 0 && p.isLearning(now) {
		p.usual = max(p.usual, time.Duration(now-p.waitingSince))
		p.count++
	}
	p.waitingSince = 0
}

func (p *reportPace) isLearning(now int64) bool {
	const minTime, minCount = 4 * time.Second, 3
	return time.Duration(now-p.began) < minTime || p.count < minCount
}

// overdue returns how much longer than usual the origin has been silent.
func (p *reportPace) overdue(now int64) time.Duration {
	const minWait = time.Second // requests for lost packets make reports seem more frequent than they are
	if p.waitingSince == 0 || p.isLearning(now) {
		return 0
	}
	return max(time.Duration(now-p.waitingSince)-max(p.usual, minWait)-tick, 0)
}

package channel

import (
	"slices"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/channel/camera"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
	"srsx/proxy/meter"
)

const (
	// A reader waits while its feed holds maxQueue bytes, or readAhead of a file.
	maxQueue = 64 << 20 // the longest batch at 40 Mbit/s
	overhead = 128      // bytes that a message costs besides its data

	maxHeaders = 64 // exceeds the number of tracks of any encoder
)

// item is a message in a feed.
type item struct {
	splice.Message
	role     splice.Kind
	track    splice.Track
	position time.Duration // see clock
	arrived  time.Time

	// When it arrived.
	format   trackFormat // of the first track of its type
	hasSound bool        // see tracks.hasSound
}

func (it *item) isFrame() bool { return it.role != splice.Header && it.Type != splice.Data }

// feed is the media of one connection to an input, or of one opening of a file. The channel's lock
// guards it.
type feed struct {
	tracks

	isFile bool   // it waits at its start until it goes on air
	from   uint32 // timestamp at which a file starts
	clock  clock
	rhythm rhythm

	leftOut camera.Error // see describedSource

	silentUntil time.Duration // position; see measure

	headers []item // in force at the head of the queue; metadata first
	queue   []item
	size    int           // of the queue, in bytes
	room    chan struct{} // wakes the reader
}

// add queues a message.
func (f *feed) add(now time.Time, m splice.Message) {
	isMedia := m.Type == splice.Audio || m.Type == splice.Video || m.Type == splice.Data
	if !isMedia || len(m.Data) < 2 {
		return
	}

	it := item{Message: m, arrived: now}
	it.role, it.track = splice.Classify(m)
	own, _ := f.first(m.Type)
	if it.isFrame() && it.track.ID() == 0 {
		f.arrive(now, m, own)
	}
	it.position = f.clock.position

	if m.Type != splice.Data {
		f.tracks.add(m, it.position)
		it.format = own.formatAs(m.Type)
		it.hasSound = f.hasSound()
	} else if it.role == splice.Header {
		f.readMetadata(m.Data)
	}

	f.queue = append(f.queue, it)
	f.size += len(m.Data) + overhead
}

// arrive notes when a frame of a track has come.
func (f *feed) arrive(now time.Time, m splice.Message, t *track) {
	epoch := f.clock.epoch
	f.clock.arrive(now, m.Timestamp, t.stepsBack(m.Timestamp))

	switch {
	case f.isFile: // it is read ahead, so its arrival means nothing
		f.clock.epoch = epoch
	case m.Type == splice.Video:
		f.rhythm.meter.Frame(now, meter.Video, m.Timestamp, len(m.Data))
	default:
		f.rhythm.meter.Frame(now, meter.Audio, m.Timestamp, len(m.Data))
	}
}

// isFull reports whether the reader must wait for room.
func (f *feed) isFull() bool {
	if f.isFile && len(f.queue) > 0 && f.clock.position-f.queue[0].position >= readAhead {
		return true
	}
	return f.size >= maxQueue
}

// hasShownTracks reports whether the format is complete.
func (f *feed) hasShownTracks() bool {
	hasBoth := f.video.frames > 0 && f.audio.frames > 0
	return hasBoth || f.clock.position >= trackWait
}

// due returns when an item should go on air.
func (f *feed) due(it *item) time.Time {
	due := f.clock.epoch.Add(it.position)
	if latest := it.arrived.Add(f.clock.maxHold()); !f.isFile && due.After(latest) {
		return latest
	}
	return due
}

// isEntry reports whether a decoder can start with an item.
func (f *feed) isEntry(it *item) bool {
	return it.role == splice.KeyFrame || (it.Type == splice.Audio && it.isFrame() && !f.hasPicture())
}

// entry returns the index of the item with which the feed can go on air now, or -1. That is the
// latest key frame that has been due since a time.
func (f *feed) entry(since, now time.Time) int {
	if f.isFile {
		return slices.IndexFunc(f.queue, func(it item) bool { return f.isEntry(&it) })
	}
	for i := len(f.queue) - 1; i >= 0; i-- {
		it := &f.queue[i]
		due := f.due(it)
		if due.Before(since) {
			break
		}
		if !due.After(now) && f.isEntry(it) {
			return i
		}
	}
	return -1
}

// enter skips to an item, which goes on air now.
func (f *feed) enter(now time.Time, index int) {
	for range index {
		f.pop()
	}
	if f.isFile {
		f.clock.epoch = now.Add(-f.queue[0].position)
	}
}

// trim drops what a feed that is not on air no longer needs.
func (f *feed) trim(now time.Time) {
	for !f.isFile && len(f.queue) > 0 && (now.Sub(f.queue[0].arrived) > keepTime+f.clock.usualGap || f.isFull()) {
		f.pop()
	}
}

// pop removes the head of the queue.
func (f *feed) pop() item {
	wasFull := f.isFull()
	it := f.queue[0]
	f.queue[0] = item{}
	f.queue = f.queue[1:]
	f.size -= len(it.Data) + overhead
	if it.role == splice.Header {
		f.keepHeader(it)
	}
	if wasFull {
		jobs.Signal(f.room)
	}
	return it
}

func (f *feed) keepHeader(header item) {
	const maxSize = 256 << 10 // bytes; an encoder sends a few hundred

	// The colours or the channel layout follow their codec's header, and end with it.
	isOfCodec := tag.First(header.Type, header.Data).Kind == tag.Header
	f.headers = slices.DeleteFunc(f.headers, func(old item) bool {
		return old.track == header.track || (isOfCodec && old.Type == header.Type && old.track.ID() == header.track.ID())
	})

	switch {
	case len(f.headers) == maxHeaders || len(header.Data) > maxSize:
	case header.Type == splice.Data:
		f.headers = slices.Insert(f.headers, 0, header)
	default:
		f.headers = append(f.headers, header)
	}
}

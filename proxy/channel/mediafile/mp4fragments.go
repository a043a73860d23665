package mediafile

import (
	"encoding/binary"

	"github.com/abema/go-mp4"
)

// Flags of a trun box, which say what fields it has, and of a sample (ISO/IEC 14496-12, section 8.8).
const (
	hasDataOffset = 0x001
	hasFirstFlags = 0x004
	hasDurations  = 0x100
	hasSizes      = 0x200
	hasFlags      = 0x400

	notSync = 0x10000
)

// fragmentReader adds the samples of a fragmented MP4 file to an index.
type fragmentReader struct {
	index    *index
	tracks   map[uint32]*mp4Track // those that are played, by ID
	defaults map[uint32]mp4.Trex  // by track ID
	next     int64                // the offset after the last sample of any track
}

func readFragments(x *index, root box, tracks map[uint32]*mp4Track) error {
	r := fragmentReader{index: x, tracks: tracks, defaults: make(map[uint32]mp4.Trex)}
	for b := range root.find("moov", "mvex").all("trex") {
		var trex mp4.Trex
		if err := b.decodeAs(&trex); err != nil {
			return err
		}
		r.defaults[trex.TrackID] = trex
	}
	for _, t := range tracks {
		t.end = 0 // the edit list was written before the length was known
	}
	for moof := range root.all("moof") {
		if moof.incomplete {
			x.cutOff = true
			break
		}
		r.next = moof.start
		for traf := range moof.all("traf") {
			if err := r.readTrackFragment(moof, traf); err != nil {
				return err
			}
		}
	}
	return nil
}

// readTrackFragment reads a traf box. That of a track which is not played still tells where the next
// one's samples start.
func (r *fragmentReader) readTrackFragment(moof, traf box) error {
	var header mp4.Tfhd
	var start mp4.Tfdt
	err := traf.decode(&header, &start)
	if err != nil {
		return err
	}
	switch {
	case header.CheckFlag(mp4.TfhdBaseDataOffsetPresent):
		r.next = int64(header.BaseDataOffset)
	case header.CheckFlag(mp4.TfhdDefaultBaseIsMoof):
		r.next = moof.start
	}
	base := r.next
	t := r.tracks[header.TrackID]
	if t != nil && traf.find("tfdt").exists() {
		t.nextTick = int64(start.GetBaseMediaDecodeTime())
	}
	defaults := r.defaultSample(&header)
	for b := range traf.all("trun") {
		// The count comes first, because a run without fields takes no room in the file.
		err = r.index.count(binary.BigEndian.Uint32(b.peek(8)[4:]))
		if err != nil {
			return err
		}
		var run mp4.Trun
		err = b.decodeAs(&run)
		if err != nil {
			return err
		}
		if run.CheckFlag(hasDataOffset) {
			r.next = base + int64(run.DataOffset)
		}
		err = r.addRun(t, &run, defaults)
		if err != nil {
			return err
		}
	}
	return nil
}

// defaultSample returns the values that apply where a run has none.
func (r *fragmentReader) defaultSample(header *mp4.Tfhd) sample {
	trex := r.defaults[header.TrackID]
	choose := func(present, own, inherited uint32) uint32 {
		if header.CheckFlag(present) {
			return own
		}
		return inherited
	}
	return sample{
		description: choose(mp4.TfhdSampleDescriptionIndexPresent, header.SampleDescriptionIndex, trex.DefaultSampleDescriptionIndex),
		duration:    choose(mp4.TfhdDefaultSampleDurationPresent, header.DefaultSampleDuration, trex.DefaultSampleDuration),
		size:        choose(mp4.TfhdDefaultSampleSizePresent, header.DefaultSampleSize, trex.DefaultSampleSize),
		key:         choose(mp4.TfhdDefaultSampleFlagsPresent, header.DefaultSampleFlags, trex.DefaultSampleFlags)&notSync == 0,
	}
}

// addRun adds the samples of a run to t, or skips them if t is nil.
func (r *fragmentReader) addRun(t *mp4Track, run *mp4.Trun, defaults sample) error {
	for i, entry := range run.Entries {
		s := defaults
		s.offset = r.next
		s.delay = int32(run.GetSampleCompositionTimeOffset(i))
		if run.CheckFlag(hasDurations) {
			s.duration = entry.SampleDuration
		}
		if run.CheckFlag(hasSizes) {
			s.size = entry.SampleSize
		}
		switch {
		case i == 0 && run.CheckFlag(hasFirstFlags):
			s.key = run.FirstSampleFlags&notSync == 0
		case run.CheckFlag(hasFlags):
			s.key = entry.SampleFlags&notSync == 0
		}
		r.next += int64(s.size)
		if t == nil {
			continue
		}
		if err := t.addSample(r.index, s); err != nil {
			return err
		}
	}
	return nil
}

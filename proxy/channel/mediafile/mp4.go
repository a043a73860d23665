package mediafile

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/abema/go-mp4"

	"srsx/proxy/media/codec"
)

// mp4Track converts the samples of an MP4 track to frames.
type mp4Track struct {
	*track

	timescale int64         // ticks a second
	origin    time.Duration // where tick 0 is on the file's clock, after the edit list
	entries   []uint16      // the configuration of each sample description
	nextTick  int64         // the decoding time of the next sample
}

// sample is a frame as MP4 describes it.
type sample struct {
	offset      int64
	size        uint32
	duration    uint32 // ticks
	delay       int32  // ticks
	description uint32 // from 1
	key         bool
}

// readMP4 reads the first picture track and the first sound track of an MP4 or QuickTime file
// (ISO/IEC 14496-12). Their samples are in the moov box, in fragments, or in both.
func readMP4(x *index) error {
	root := box{file: x.file, end: x.file.Size()}
	moov := root.find("moov")
	if !moov.exists() || moov.incomplete {
		return errors.New("its index (the moov box) is missing or cut off, so it was not written or copied to its end; get the whole file")
	}
	var header mp4.Mvhd
	err := moov.decode(&header)
	if err != nil {
		return err
	}
	tracks := make(map[uint32]*mp4Track)
	for _, trak := range enabledTracks(moov) {
		var tkhd mp4.Tkhd
		err = trak.decode(&tkhd)
		if err != nil {
			return err
		}
		to, err := x.trackFor(trak, &tkhd)
		if err != nil {
			return err
		}
		if to == nil {
			continue
		}
		t := &mp4Track{track: to}
		tracks[tkhd.TrackID] = t
		err = t.read(x, trak, int64(header.Timescale))
		if err != nil {
			return err
		}
	}
	if !moov.find("mvex").exists() {
		return nil
	}
	return readFragments(x, root, tracks)
}

// enabledTracks returns the trak boxes that players show. Some muxers never set that flag, so a file
// without any enabled track shows all.
func enabledTracks(moov box) []box {
	const maxTracks, atLowFlags, enabled = 64, 3, 1
	var all, shown []box
	for trak := range moov.all("trak") {
		all = append(all, trak)
		if trak.find("tkhd").peek(atLowFlags + 1)[atLowFlags]&enabled != 0 {
			shown = append(shown, trak)
		}
		if len(all) == maxTracks {
			break
		}
	}
	if len(shown) == 0 {
		return all
	}
	return shown
}

// trackFor returns the track of the index that a trak box fills, or nil if the box is not played.
func (x *index) trackFor(trak box, header *mp4.Tkhd) (*track, error) {
	const atHandlerType = 8
	handler := string(trak.find("mdia", "hdlr").peek(atHandlerType + 4)[atHandlerType:])
	switch {
	case handler == "soun" && x.audio.codec == "":
		return &x.audio, nil
	case handler != "vide" || x.video.codec != "":
		return nil, nil
	case header.Matrix[0] < 0, header.Matrix[1] != 0, header.Matrix[4] < 0:
		return nil, encodeAll.because("the file tells players to rotate the picture, which a live stream cannot do")
	default:
		return &x.video, nil
	}
}

// read reads a trak box. The movie's timescale is the unit of the edit list's durations.
func (t *mp4Track) read(x *index, trak box, movieTimescale int64) error {
	const stsdFields = 8 // bytes
	var header mp4.Mdhd
	err := trak.find("mdia").decode(&header)
	if err != nil {
		return err
	}
	if header.Timescale == 0 || movieTimescale == 0 {
		return damaged("mvhd or mdhd")
	}
	t.timescale = int64(header.Timescale)
	stbl := trak.find("mdia", "minf", "stbl")
	for entry := range stbl.find("stsd").after(stsdFields).children() {
		err = t.readDescription(x, entry)
		if err != nil {
			return err
		}
	}
	if len(t.entries) == 0 {
		return damaged("stsd")
	}
	err = t.readEdits(trak.find("edts"), movieTimescale)
	if err != nil {
		return err
	}
	return t.readTables(x, stbl)
}

// readDescription reads the codec's configuration from a sample entry (section 8.5.2).
func (t *mp4Track) readDescription(x *index, entry box) error {
	if len(t.entries) == maxConfigs {
		return damaged("stsd")
	}
	read := readAudioConfig
	if t.track == &x.video {
		read = x.readVideoConfig
	}
	name, config, err := read(entry)
	if err != nil {
		return err
	}
	place, err := t.addConfig(name, config)
	t.entries = append(t.entries, place)
	return err
}

func (x *index) readVideoConfig(entry box) (name string, config []byte, err error) {
	const fields = 78 // bytes of a VisualSampleEntry
	name, err = videoCodec(entry.kind)
	if err != nil {
		return "", nil, err
	}
	kind := "avcC"
	if name == codec.H265 {
		kind = "hvcC"
	}
	record := entry.after(fields).find(kind)
	config, err = x.readConfig(record.body, record.end-record.body)
	return name, config, err
}

func readAudioConfig(entry box) (name string, config []byte, err error) {
	const (
		atVersion          = 8
		mpeg2MP3, mpeg1MP3 = 0x69, 0x6b // object types
	)
	switch entry.kind {
	case "mp4a":
	case "enca":
		return "", nil, errEncrypted
	default:
		return "", nil, unsupportedAudio(codecName(entry.kind))
	}
	// QuickTime has two longer versions of an AudioSampleEntry, and puts the esds box into a wave box.
	fields := int64(28)
	switch binary.BigEndian.Uint16(entry.peek(atVersion + 2)[atVersion:]) {
	case 1:
		fields += 16
	case 2:
		fields += 36
	}
	parent := entry.after(fields)
	if wave := parent.find("wave"); wave.exists() {
		parent = wave
	}
	var esds mp4.Esds
	err = parent.decode(&esds)
	if err != nil {
		return "", nil, err
	}
	for _, d := range esds.Descriptors {
		decoder := d.DecoderConfigDescriptor
		if decoder != nil && (decoder.ObjectTypeIndication == mpeg1MP3 || decoder.ObjectTypeIndication == mpeg2MP3) {
			return "", nil, unsupportedAudio("MP3")
		}
		if d.Tag == mp4.DecSpecificInfoTag && len(d.Data) <= maxConfigSize {
			return codec.AAC, d.Data, nil
		}
	}
	return "", nil, encodeAudio.because("the sound has no AAC configuration")
}

// readEdits reads an edit list that delays the track or hides its start or end (section 8.6.6).
func (t *mp4Track) readEdits(edts box, movieTimescale int64) error {
	const empty = -1 // the media time of a delay
	var list mp4.Elst
	err := edts.decode(&list)
	if err != nil {
		return err
	}
	shown := false
	for i, edit := range list.Entries {
		duration := fromTicks(int64(list.GetSegmentDuration(i)), movieTimescale)
		switch {
		case list.GetMediaTime(i) == empty && shown:
		case list.GetMediaTime(i) == empty:
			t.origin += duration
		case shown, edit.MediaRateInteger != 1:
			return encodeAll.because("its edit list joins several parts or changes the speed")
		default:
			shown = true
			if duration > 0 {
				t.end = t.origin + duration
			}
			t.origin -= fromTicks(list.GetMediaTime(i), t.timescale)
		}
	}
	return nil
}

// addSample adds the sample that follows the previous one.
func (t *mp4Track) addSample(x *index, s sample) error {
	if s.description == 0 || s.description > uint32(len(t.entries)) {
		return damaged("stsd")
	}
	at := fromTicks(t.nextTick, t.timescale)
	shownAt := fromTicks(t.nextTick+int64(s.delay), t.timescale)
	t.nextTick += int64(s.duration)
	t.lastDuration = fromTicks(int64(s.duration), t.timescale)
	return x.add(t.track, frame{
		offset: s.offset,
		size:   s.size,
		at:     t.origin + at,
		delay:  shownAt - at,
		config: t.entries[s.description-1],
		key:    s.key,
	})
}

func fromTicks(ticks, timescale int64) time.Duration {
	return time.Duration(ticks/timescale)*time.Second + time.Duration(ticks%timescale*int64(time.Second)/timescale)
}

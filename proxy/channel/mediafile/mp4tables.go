package mediafile

import (
	"slices"

	"github.com/abema/go-mp4"
)

// tables holds the boxes that describe the samples of a track (ISO/IEC 14496-12, sections 8.6 and 8.7).
type tables struct {
	sizes       mp4.Stsz
	durations   mp4.Stts
	delays      mp4.Ctts
	keys        mp4.Stss
	chunks      mp4.Stsc
	offsets     mp4.Stco
	longOffsets mp4.Co64
}

// readTables adds the samples that a stbl box lists.
func (t *mp4Track) readTables(x *index, stbl box) error {
	var all tables
	err := stbl.decode(&all.sizes)
	if err != nil {
		return err
	}
	err = x.count(all.sizes.SampleCount)
	if err != nil {
		return err
	}
	err = stbl.decode(&all.durations, &all.delays, &all.keys, &all.chunks, &all.offsets, &all.longOffsets)
	if err != nil {
		return err
	}
	samples := make([]sample, all.sizes.SampleCount)
	if !all.place(samples) {
		return damaged("stsc")
	}
	if !all.time(samples) {
		return damaged("stts")
	}
	all.markKeys(samples)
	t.frames = slices.Grow(t.frames, len(samples))
	for _, s := range samples {
		err = t.addSample(x, s)
		if err != nil {
			return err
		}
	}
	return nil
}

// place sets the offset, size and description of the samples. It reports whether the chunks hold all.
func (all *tables) place(samples []sample) bool {
	offsets := all.longOffsets.ChunkOffset
	for _, offset := range all.offsets.ChunkOffset {
		offsets = append(offsets, uint64(offset))
	}
	next := 0
	runs := all.chunks.Entries
	var run mp4.StscEntry
	for chunk, offset := range offsets {
		for len(runs) > 0 && runs[0].FirstChunk <= uint32(chunk+1) {
			run = runs[0]
			runs = runs[1:]
		}
		for range min(run.SamplesPerChunk, uint32(len(samples)-next)) {
			size := all.sizes.SampleSize
			if next < len(all.sizes.EntrySize) {
				size = all.sizes.EntrySize[next]
			}
			samples[next] = sample{offset: int64(offset), size: size, description: run.SampleDescriptionIndex}
			offset += uint64(size)
			next++
		}
	}
	return next == len(samples)
}

// time sets the durations and delays of the samples. It reports whether all have a duration.
func (all *tables) time(samples []sample) bool {
	rest := samples
	for i, run := range all.delays.Entries {
		for range min(run.SampleCount, uint32(len(rest))) {
			rest[0].delay = int32(all.delays.GetSampleOffset(i)) // QuickTime has negative values in version 0
			rest = rest[1:]
		}
	}
	rest = samples
	for _, run := range all.durations.Entries {
		for range min(run.SampleCount, uint32(len(rest))) {
			rest[0].duration = run.SampleDelta
			rest = rest[1:]
		}
	}
	return len(rest) == 0
}

// markKeys marks the sync samples. Without a list, every sample is one.
func (all *tables) markKeys(samples []sample) {
	for i := range samples {
		samples[i].key = len(all.keys.SampleNumber) == 0
	}
	for _, number := range all.keys.SampleNumber {
		if number >= 1 && number <= uint32(len(samples)) {
			samples[number-1].key = true
		}
	}
}

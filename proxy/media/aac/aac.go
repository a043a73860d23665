// Package aac reads the configuration of an AAC track, and makes silent frames for it
// (ISO/IEC 14496-3). It does no I/O.
package aac

import (
	"errors"
	"fmt"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/bits"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
)

// Bounds of the sample rate, in Hz (table 1.18).
const (
	lowestRate  = 7350
	highestRate = 96000
)

// Config describes a track of AAC-LC or HE-AAC. Get one from [Parse].
type Config struct {
	rate    int64 // samples a second, before HE-AAC doubles them
	samples int64 // in a frame
	layout  uint8 // the channel configuration, 1 to 7
}

// Parse reads an AudioSpecificConfig (section 1.6.2.1). In FLV, it follows the first two bytes of the
// sequence header. Other profiles and custom channel layouts are errors.
func Parse(b []byte) (Config, error) {
	var parsed mpeg4audio.AudioSpecificConfig
	err := parsed.Unmarshal(b)
	switch {
	case err != nil:
		return Config{}, fmt.Errorf("read the AAC configuration: %w", err)
	case parsed.ChannelConfig == 0:
		return Config{}, errors.New("the AAC track has a custom channel layout")
	case parsed.SampleRate < lowestRate, parsed.SampleRate > highestRate:
		return Config{}, fmt.Errorf("the AAC track has a sample rate of %d Hz", parsed.SampleRate)
	}
	c := Config{rate: int64(parsed.SampleRate), samples: 1024, layout: parsed.ChannelConfig}
	if parsed.FrameLengthFlag {
		c.samples = 960
	}
	return c, nil
}

// Time returns the duration of so many frames. Rounding errors do not add up.
func (c Config) Time(frames int64) time.Duration {
	samples := frames * c.samples
	return time.Duration(samples/c.rate)*time.Second + time.Duration(samples%c.rate*int64(time.Second)/c.rate)
}

// IDs of the elements of a frame (table 4.85).
const (
	single       = 0
	pair         = 1
	lowFrequency = 3
	end          = 7
)

// elements returns the elements of a frame for the channel layout (table 1.19).
func (c Config) elements() []uint8 {
	return [...][]uint8{
		1: {single},
		2: {pair},
		3: {single, pair},
		4: {single, pair, single},
		5: {single, pair, pair},
		6: {single, pair, pair, lowFrequency},
		7: {single, pair, pair, pair, lowFrequency},
	}[c.layout]
}

// Silence returns a raw frame in which no channel has a spectral band (section 4.4.2.1).
func (c Config) Silence() []byte {
	const (
		longest = 32 // bytes for eight channels
		gain    = 100
		// The bits of a channel after its gain, all zero: a long window, no bands, and no tools.
		emptyChannel = 14
	)
	frame := make([]byte, longest)
	at := 0
	var instances [end]uint64
	for _, element := range c.elements() {
		bits.WriteBitsUnsafe(frame, &at, uint64(element), 3)
		bits.WriteBitsUnsafe(frame, &at, instances[element], 4)
		instances[element]++
		channels := 1
		if element == pair {
			channels = 2
			bits.WriteFlagUnsafe(frame, &at, false) // each channel has its own window
		}
		for range channels {
			bits.WriteBitsUnsafe(frame, &at, gain, 8)
			at += emptyChannel
		}
	}
	bits.WriteBitsUnsafe(frame, &at, end, 3)
	return frame[:(at+7)/8]
}

package channel

import (
	"bytes"
	"slices"
	"time"

	"srsx/proxy/media/aac"
	"srsx/proxy/media/splice"
)

// FLV's audio tags of AAC (FLV 10.1, annex E.4.2), and the AudioSpecificConfig of 48 kHz stereo.
const (
	aacHeader     = "\xaf\x00"
	aacFrame      = "\xaf\x01"
	defaultConfig = "\x11\x90"
)

// silence makes the sound of a feed that has none, in the feed's time.
type silence struct {
	header    []byte // the stream's last audio header; may be nil
	isRunning bool
	wasUsed   bool

	config aac.Config
	frame  []byte
	from   uint32 // timestamp of the first frame
	frames int64  // since then
}

// start begins at a timestamp. It keeps the stream's sample rate if it can.
func (s *silence) start(at uint32, write func(splice.Message)) {
	header := s.header
	config, err := aac.Parse(bytes.TrimPrefix(header, []byte(aacHeader)))
	if err != nil || !bytes.HasPrefix(header, []byte(aacHeader)) {
		header = []byte(aacHeader + defaultConfig)
		config, _ = aac.Parse([]byte(defaultConfig)) // it is valid
	}
	*s = silence{
		header: header, isRunning: true, wasUsed: true,
		config: config, frame: slices.Concat([]byte(aacFrame), config.Silence()), from: at,
	}
	write(splice.Message{Type: splice.Audio, Timestamp: at, Data: header})
}

func (s *silence) stop() { s.isRunning = false }

// fill writes the frames before a timestamp.
func (s *silence) fill(until uint32, write func(splice.Message)) {
	for s.isRunning {
		at := s.from + uint32(s.config.Time(s.frames).Milliseconds())
		missing := millis(until - at)
		if missing > videoTimeout || missing < -time.Second { // the feed's clock has jumped
			s.from = until
			s.frames = 0
			return
		}
		if missing <= 0 {
			return
		}
		write(splice.Message{Type: splice.Audio, Timestamp: at, Data: s.frame})
		s.frames++
	}
}

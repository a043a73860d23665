package aac

import (
	"testing"
	"time"
)

func TestTime(t *testing.T) {
	for _, c := range []struct {
		config []byte
		frames int64
		want   time.Duration
	}{
		{[]byte{0x11, 0x90}, 375, 8 * time.Second},                       // 48 kHz
		{[]byte{0x11, 0x94}, 50, time.Second},                            // frames of 960 samples
		{[]byte{0x2b, 0x11, 0x88, 0x00}, 375, 16 * time.Second},          // HE-AAC at 48 kHz
		{[]byte{0x12, 0x10}, 44100 * 100_000, 102_400_000 * time.Second}, // three years at 44.1 kHz
	} {
		config, err := Parse(c.config)
		if err != nil || config.Time(c.frames) != c.want {
			t.Errorf("% x: %v, %v; want %v", c.config, config, err, c.want)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for _, config := range [][]byte{nil, {0x09, 0x90}, {0x11, 0x80}, {0x17, 0x80, 0, 0, 0x10}} {
		if _, err := Parse(config); err == nil {
			t.Errorf("% x is accepted", config)
		}
	}
}

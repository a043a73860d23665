package splice

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"slices"

	"srsx/proxy/media/ts"
)

// TSReader reads MPEG-TS as the messages of a [TSSplitter], but with PAT and PMT in one.
type TSReader struct {
	units   *bufio.Scanner
	unit    Message
	pat     []byte // until the PMT comes
	started bool
}

// NewTSReader returns a reader.
func NewTSReader(r io.Reader) *TSReader {
	t := &TSReader{units: bufio.NewScanner(r)}
	splitter := NewTSSplitter()
	t.units.Buffer(make([]byte, 64<<10), 2*maxUnit)
	t.units.Split(func(b []byte, atEOF bool) (size int, token []byte, err error) {
		t.unit, size, err = splitter.Split(b)
		if size == 0 && err == nil && atEOF && len(b)%ts.PacketSize != 0 {
			err = io.ErrUnexpectedEOF
		}
		return size, t.unit.Data, err
	})
	return t
}

// Next returns the next message, which the caller owns.
func (t *TSReader) Next() (Message, error) {
	for t.units.Scan() {
		m := t.unit
		switch {
		case m.Type == tsLoose && !t.started:
			continue // we missed the start of this unit
		case m.Type != tsTables:
			m.Data = bytes.Clone(m.Data)
		case ts.PID(m.Data) == 0:
			t.pat = bytes.Clone(m.Data)
			continue
		default:
			m.Data = slices.Concat(t.pat, m.Data)
			t.pat = nil
		}
		t.started = true
		return m, nil
	}
	return Message{}, cmp.Or(t.units.Err(), io.EOF)
}

package live

import (
	"cmp"
	"slices"
	"strconv"
	"sync"

	"srsx/proxy/media/flv"
	"srsx/proxy/media/remux"
	"srsx/proxy/transport/http1"
)

// body is what an origin sends on one connection. It holds bytes only while a message is incomplete.
type body struct {
	chunked  bool
	chunks   http1.Dechunker
	splitter splitter     // nil: the bytes pass as they come, and no other body can follow
	flv      flv.Splitter // what splitter points to in an FLV body
	remux    *remux.Body  // nil unless the origin sends FLV for a player of MPEG-TS
	buffer   *[]byte      // headroom, then the data that is held; may be nil
}

const (
	headroom  = 10      // bytes: the size line of a chunk
	maxPooled = 1 << 20 // bytes of a buffer
)

var buffers = sync.Pool{New: func() any { return new([]byte) }} //nolint:gochecknoglobals // a cache

// add removes the framing from b and holds the data. The last chunk gives io.EOF.
func (d *body) add(b []byte) (err error) {
	if d.buffer == nil {
		d.buffer, _ = buffers.Get().(*[]byte)
		*d.buffer = append((*d.buffer)[:0], make([]byte, headroom)...)
	}
	for len(b) > 0 && err == nil {
		var data []byte
		data, b, err = d.unframe(b)
		err = cmp.Or(d.hold(data), err)
	}
	return err
}

func (d *body) hold(data []byte) (err error) {
	if d.remux == nil {
		*d.buffer = append(*d.buffer, data...)
		return nil
	}

	*d.buffer, err = d.remux.Append(*d.buffer, data)

	return err
}

func (d *body) unframe(b []byte) (data, rest []byte, err error) {
	if d.chunked {
		return d.chunks.Next(b)
	}
	return b, nil, nil
}

func (d *body) held() []byte {
	if d.buffer == nil {
		return nil
	}
	return (*d.buffer)[headroom:]
}

// discard drops the first n held bytes.
func (d *body) discard(n int) {
	if rest := d.held()[n:]; len(rest) > 0 {
		if n > 0 {
			*d.buffer = append((*d.buffer)[:headroom], rest...)
		}
		return
	}
	if d.buffer != nil && cap(*d.buffer) <= maxPooled {
		buffers.Put(d.buffer)
	}
	d.buffer = nil
}

// writeChunk frames the first n held bytes where they are.
func (d *body) writeChunk(n int, write func([]byte)) {
	*d.buffer = slices.Grow(*d.buffer, 2)
	b := (*d.buffer)[:headroom+n+2]
	line := append(strconv.AppendInt(make([]byte, 0, headroom), int64(n), 16), "\r\n"...)
	end := (*[2]byte)(b[headroom+n:])
	saved := *end
	*end = [2]byte{'\r', '\n'}
	b = b[headroom-len(line):]
	copy(b, line)
	write(b)
	*end = saved
}

// nextTags returns the data of the first chunk in b, if that chunk is whole and consists of whole
// FLV tags, as most do. Otherwise it returns nil and reads nothing.
func (d *body) nextTags(b []byte) (tags, rest []byte) {
	if !d.isFLV() || d.buffer != nil || !d.chunks.AtBoundary() {
		return nil, b
	}
	tags, rest, err := d.unframe(b)
	if err != nil || len(tags) == 0 || !d.chunks.AtBoundary() || !d.flv.IsWhole(tags) {
		d.chunks = http1.Dechunker{}
		return nil, b
	}
	return tags, rest
}

func (d *body) isFLV() bool {
	_, isFLV := d.splitter.(*flv.Splitter)
	return isFLV
}

// tracks returns the tracks of the FLV header, or 0.
func (d *body) tracks() flv.Tracks { return d.flv.Tracks() }

package remux

import "srsx/proxy/media/flv"

// Body converts an FLV body that arrives in pieces of any size. The zero value is ready.
type Body struct {
	splitter flv.Splitter
	muxer    Muxer
	partial  []byte // the start of a tag, which has at most 16 MB
}

// Append takes the next piece, and appends the packets of the tags that it completes. It fails if the body is no FLV.
func (d *Body) Append(b, piece []byte) ([]byte, error) {
	d.partial = append(d.partial, piece...)

	for read := 0; ; {
		m, size, err := d.splitter.Split(d.partial[read:])
		if size > 0 {
			b = d.muxer.Append(b, m)
			read += size

			continue
		}

		if read > 0 {
			d.partial = append(d.partial[:0], d.partial[read:]...)
		}

		return b, err
	}
}

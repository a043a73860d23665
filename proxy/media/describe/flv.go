package describe

import (
	"bytes"
	"encoding/binary"

	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

// FLV reads an FLV tag or RTMP message (FLV 10.1, annex E.4; enhanced RTMP v2). The caller splits
// aggregate messages.
func (r *Reader) FLV(m splice.Message) {
	if m.Type == splice.Data {
		r.readMetadata(m.Data)
		return
	}

	for p := range tag.Parts(m.Type, m.Data) {
		if p.Kind == tag.Other || p.IsCut {
			continue
		}
		if t := r.track(m.Type == splice.Video, uint32(p.Track)); t != nil {
			t.readPart(&p, m.Timestamp)
		}
	}
}

func (t *track) readPart(p *tag.Part, at uint32) {
	t.setCodec(p.Codec)
	if p.Kind != tag.Header || t.noteHeader(p.Data) {
		p.Update(&t.Format)
	}

	if p.IsFrame() {
		t.meter.add(frame{at: at, delay: p.Delay, isKey: p.Kind == tag.KeyFrame || !t.isVideo})
		t.meter.addBytes(len(p.Data))
	}
}

// readMetadata finds the property "encoder" of onMetaData. The other properties are only claims.
func (r *Reader) readMetadata(b []byte) {
	const setDataFrame, onMetaData, property = "\x02\x00\x0d@setDataFrame", "\x02\x00\x0aonMetaData", "\x00\x07encoder\x02"
	b = bytes.TrimPrefix(b, []byte(setDataFrame))
	if !bytes.HasPrefix(b, []byte(onMetaData)) {
		return
	}
	_, value, _ := bytes.Cut(b, []byte(property))
	if len(value) >= 2 {
		size := min(int(binary.BigEndian.Uint16(value)), len(value)-2, maxName)
		r.SetEncoder(string(value[2:][:size]))
	}
}

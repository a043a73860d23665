package rtmpwire_test

import (
	"bytes"
	"testing"

	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/proxytest"
)

// A message that stays incomplete must not inherit the buffer of a large one.
func TestIncompleteMessagesKeepNoLargeBuffers(t *testing.T) {
	const chunkSize = 4096
	d := newDecoder()
	out := rtmpwire.NewEncoder(chunkSize)
	decode := func(b []byte) {
		if err := d.Decode(b, &out, func(*rtmpwire.Message) error { return nil }); err != nil {
			t.Fatal(err)
		}
	}
	var size mediatest.Chunks
	size.SetChunkSize(chunkSize)
	decode(size.Bytes())
	proxytest.RetainsAtMost(t, 8<<20, d, func() {
		for csid := uint32(10); csid < 20; csid++ {
			m := rtmpwire.Message{CSID: 6, Type: rtmpwire.TypeVideo, Body: make([]byte, 2<<20)}
			whole := m.AppendChunks(nil, chunkSize)
			m.CSID = csid
			const header = 12 // bytes
			decode(append(whole, m.AppendChunks(nil, chunkSize)[:header+chunkSize]...))
		}
	})
}

func TestACommandOfTinyValuesIsRefusedCheaply(t *testing.T) {
	const unsupported = 0x0d // a value of one byte
	m := rtmpwire.Command{Name: "connect"}.Message(rtmpwire.CSIDCommand)
	m.Body = append(m.Body, bytes.Repeat([]byte{unsupported}, rtmpwire.MaxCommand-len(m.Body))...)
	proxytest.AllocatesAtMost(t, rtmpwire.MaxCommand, func() {
		if _, err := rtmpwire.ParseCommand(m); err == nil {
			t.Error("the command was decoded")
		}
	})
}

package channel

import (
	"encoding/hex"
	"fmt"
	"testing"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
	"srsx/proxy/transport/rtmpwire"
)

func TestMetadataKeepsWhatTheEncoderSaysUnlessItIsWrong(t *testing.T) {
	own := []rtmpwire.Property{{Name: "framerate", Value: 25.0}, {Name: "audiocodecid", Value: 10.0}}
	record, _ := hex.DecodeString("17000000000142c00dffe100166742c00dda0507ec0440000003004000000c83c50aa801000468ce0fc8")
	header := splice.Message{Type: splice.Video, Data: record}

	for _, properties := range []any{rtmpwire.ECMAArray(own), rtmpwire.Object{Props: own}} {
		batch := startWithMetadata([]splice.Message{{Type: splice.Data, Data: rtmpwire.AppendAMF0(nil, onMetaData, properties)}, header})
		correctMetadata(batch, format{Video: trackFormat{Codec: codec.H264}})

		const want = "[{framerate 25} {videocodecid 7} {width 320} {height 240}]"
		if got := fmt.Sprint(propertiesOf(batch[0].Data).Props); got != want {
			t.Errorf("%T becomes %s; want %s", properties, got, want)
		}
	}
}

func TestOutputOfACameraGetsMetadataOnceForEachConnection(t *testing.T) {
	o := output{address: Address{"rtmp://cdn/live/key"}}

	for n, isNew := range []bool{true, false, true} {
		if isNew {
			o.resume.restart()
		}

		batch := o.prepare([]splice.Message{{Type: splice.Video, Timestamp: uint32(n), Data: []byte("\x17\x01picture")}})
		if isMetadata(batch[0]) != isNew {
			t.Errorf("batch %d starts with %q", n, batch[0].Data)
		}
	}
}

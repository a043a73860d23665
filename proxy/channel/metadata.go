package channel

import (
	"encoding/binary"
	"slices"
	"strings"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
	"srsx/proxy/transport/rtmpwire"
)

// Other servers expect onMetaData first, and learn the tracks from it (FLV 10.1, annex E.5). But cameras have none,
// and that of an encoder knows nothing of the channel's silence.
const onMetaData = "onMetaData"

func isMetadata(m splice.Message) bool {
	if m.Type != splice.Data {
		return false
	}

	role, _ := splice.Classify(m)
	return role == splice.Header
}

// startWithMetadata puts empty metadata before a batch that starts without any. The batch must not be empty.
func startWithMetadata(batch []splice.Message) []splice.Message {
	if isMetadata(batch[0]) {
		return batch
	}

	return slices.Insert(batch, 0, splice.Message{Type: splice.Data, Data: rtmpwire.AppendAMF0(nil, onMetaData)})
}

// correctMetadata makes all metadata in a batch describe the tracks of a format. Other properties stay.
func correctMetadata(batch []splice.Message, f format) {
	for i, m := range batch {
		if !isMetadata(m) {
			continue
		}

		properties := propertiesOf(m.Data)
		describePicture(&properties, f.Video, batch[i:])
		describeSound(&properties, f.Audio)
		batch[i].Data = rtmpwire.AppendAMF0(nil, onMetaData, rtmpwire.ECMAArray(properties.Props))
	}
}

// propertiesOf returns none for metadata that cannot be read.
func propertiesOf(metadata []byte) rtmpwire.Object {
	values, err := rtmpwire.DecodeAMF0(metadata)
	if err != nil || len(values) < 2 {
		return rtmpwire.Object{}
	}

	if array, isArray := values[1].(rtmpwire.ECMAArray); isArray {
		return rtmpwire.Object{Props: array}
	}

	object, _ := values[1].(rtmpwire.Object)
	return object
}

// describePicture takes the size from the first of the following messages that tells it.
func describePicture(properties *rtmpwire.Object, video trackFormat, following []splice.Message) {
	describeCodec(properties, "video", video)

	for _, m := range following {
		var details codec.Format
		part := tag.First(m.Type, m.Data)
		part.Update(&details)

		if details.Width > 0 && part.Track == 0 {
			properties.Set("width", float64(details.Width))
			properties.Set("height", float64(details.Height))
			return
		}
	}
}

func describeSound(properties *rtmpwire.Object, sound trackFormat) {
	describeCodec(properties, "audio", sound)

	if sound.SampleRate > 0 {
		properties.Set("audiosamplerate", float64(sound.SampleRate))
		properties.Set("stereo", sound.Channels == 2)
	}
}

// describeCodec names the codec of a track, or removes the properties of one that is missing. prefix is video or audio.
func describeCodec(properties *rtmpwire.Object, prefix string, t trackFormat) {
	if !t.exists() {
		properties.Props = slices.DeleteFunc(properties.Props, func(p rtmpwire.Property) bool { return strings.HasPrefix(p.Name, prefix) })
		return
	}

	// These are the codecs of cameras, files and silence. An encoder names any other one itself.
	fourCC := func(name string) float64 { return float64(binary.BigEndian.Uint32([]byte(name))) }
	ids := map[string]float64{
		codec.H264: 7, codec.H265: fourCC("hvc1"),
		codec.MP3: 2, codec.PCMA: 7, codec.PCMU: 8, codec.AAC: 10, codec.Opus: fourCC("Opus"),
	}

	const unofficialH265 = 12.0 // its frames have that ID too
	name := prefix + "codecid"
	if id, isKnown := ids[t.Codec]; isKnown && properties.Get(name) != unofficialH265 {
		properties.Set(name, id)
	}
}

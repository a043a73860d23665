package rtmp

import (
	"srsx/proxy/media/tag"
	"srsx/proxy/transport/rtmpwire"
)

// receiver returns the tracks that a player of the edge takes, by its connect command. As at MediaMTX,
// any list of codecs stands for multitrack, because ffmpeg announces nothing else.
func (c *client) receiver() tag.Receiver {
	connect := c.connectObject()
	list, _ := connect.Get("fourCcList").(rtmpwire.StrictArray)
	r := tag.Receiver{Multitrack: len(list) > 0 || hasMultitrack(connect)}
	if len(list) == 0 && r.Multitrack {
		r.Named = tag.AllCodecs
	}

	for _, item := range list {
		fourCC, _ := item.(string)
		r.Named |= tag.CodecsOf(tag.CodecOf(fourCC))
		if fourCC == "*" {
			r.Named = tag.AllCodecs
		}
	}
	return r
}

// hasMultitrack reads capsEx in the object of connect or of its reply (enhanced RTMP v2, "Enhancing
// NetConnection connect Command").
func hasMultitrack(object any) bool {
	const multitrack = 0x02

	properties, _ := object.(rtmpwire.Object)
	capabilities, _ := properties.Get("capsEx").(float64)
	return int64(capabilities)&multitrack != 0
}

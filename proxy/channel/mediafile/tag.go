package mediafile

// The first bytes of audio and video tags (FLV 10.1, annex E.4; enhanced RTMP v2).
const (
	flvAAC  = 10 // sound format
	flvAVC  = 7  // codec ID
	flvHEVC = 12 // an unofficial codec ID that SRS and others write

	keyFrame     = 1 // frame types
	interFrame   = 2
	commandFrame = 5

	enhanced = 0x80 // the packet type is in the first byte, and a fourCC follows

	sequenceStart = 0 // packet types
	codedFrames   = 1
	codedFramesX  = 3 // without a composition time
	multitrack    = 6
)

func audioHead(packet byte) []byte {
	const fixedBits = 0x0f // AAC has its rate and channels in the sequence header
	return []byte{flvAAC<<4 | fixedBits, packet}
}

func videoConfigHead(codec string) []byte {
	if codec == codecHEVC {
		return []byte{enhanced | keyFrame<<4 | sequenceStart, 'h', 'v', 'c', '1'}
	}
	return []byte{keyFrame<<4 | flvAVC, sequenceStart, 0, 0, 0}
}

// pictureHead takes the composition time in ms.
func pictureHead(codec string, f frame, delay uint32) []byte {
	frameType := byte(interFrame)
	if f.key {
		frameType = keyFrame
	}
	head := []byte{frameType<<4 | flvAVC, codedFrames}
	if codec == codecHEVC {
		head = []byte{enhanced | frameType<<4 | codedFrames, 'h', 'v', 'c', '1'}
	}
	return append(head, byte(delay>>16), byte(delay>>8), byte(delay))
}

package mediatest

import "bytes"

// TSTables returns a PAT and a PMT of MPEG-TS that name one track of H.264. Their checksums are zero.
func TSTables(videoPID uint16) []byte {
	const packetSize = 188
	packet := func(start string) []byte {
		return append([]byte(start), bytes.Repeat([]byte{0xff}, packetSize-len(start))...)
	}
	pid := string([]byte{0xe0 | byte(videoPID>>8), byte(videoPID)})
	pat := packet("\x47\x40\x00\x10\x00" + "\x00\xb0\x0d\x00\x01\xc1\x00\x00" + "\x00\x01\xf0\x00" + "\x00\x00\x00\x00")
	pmt := packet("\x47\x50\x00\x10\x00" + "\x02\xb0\x12\x00\x01\xc1\x00\x00" + pid + "\xf0\x00" + "\x1b" + pid + "\xf0\x00" + "\x00\x00\x00\x00")
	return append(pat, pmt...)
}

// TSPicture returns one packet with a whole PES packet, for the track of [TSTables]. text has at most 160 bytes.
func TSPicture(videoPID uint16, isKeyFrame bool, ticks uint32, text string) []byte {
	const packetSize, lengthEnd = 188, 6 + 6 // behind the packet's header and its adaptation field

	flags := map[bool]byte{true: 0x40}[isKeyFrame] // random_access_indicator
	p := []byte{0x47, 0x40 | byte(videoPID>>8), byte(videoPID), 0x30, 1, flags}
	p = append(p, 0, 0, 1, 0xe0, 0, packetSize-lengthEnd, 0x80, 0x80, 5)
	p = append(p, 0x21|byte(ticks>>29)&6, byte(ticks>>22), byte(ticks>>14)|1, byte(ticks>>7), byte(ticks<<1)|1)
	p = append(p, text...)

	return append(p, bytes.Repeat([]byte{' '}, packetSize-len(p))...)
}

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

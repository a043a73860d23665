package secure

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/pion/dtls/v3"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"
)

// Overhead is the most bytes that encryption adds to a packet.
const Overhead = 32

// maxSources bounds a partner's SSRCs, because pion keeps a state for each. Sound and picture with repairs have four.
const maxSources = 32

// Keys are the SRTP contexts of an association. The zero value decrypts and encrypts nothing. They are not safe for
// concurrent use.
type Keys struct {
	In, Out *srtp.Context

	sources []uint32 // that have sent an authentic packet
}

func deriveKeys(conn *dtls.Conn, partner Partner) (Keys, error) {
	state, ok := conn.ConnectionState()
	profile, agreed := conn.SelectedSRTPProtectionProfile()
	if !ok || !agreed {
		return Keys{}, errors.New("no protection profile negotiated")
	}

	config := srtp.Config{Profile: srtp.ProtectionProfile(profile)}
	err := config.ExtractSessionKeysFromDTLS(&state, partner.IsPassive)
	if err != nil {
		return Keys{}, err
	}

	in, inErr := srtp.CreateContext(config.Keys.RemoteMasterKey, config.Keys.RemoteMasterSalt, config.Profile)
	out, outErr := srtp.CreateContext(config.Keys.LocalMasterKey, config.Keys.LocalMasterSalt, config.Profile)

	return Keys{In: in, Out: out}, errors.Join(inErr, outErr)
}

// DecryptRTP decrypts a packet in place, or returns nil. head is scratch space.
func (k *Keys) DecryptRTP(b []byte, head *rtp.Header) []byte {
	const atSource = 8

	source, ok := k.sourceAt(b, atSource)
	if !ok {
		return nil
	}

	plain, err := k.In.DecryptRTP(b, b, head)
	if err != nil {
		return nil
	}
	k.remember(source)

	return plain
}

// DecryptRTCP returns the parts of a compound packet, or none.
func (k *Keys) DecryptRTCP(b []byte) []rtcp.Packet {
	const atSource = 4

	source, ok := k.sourceAt(b, atSource)
	if !ok {
		return nil
	}

	plain, err := k.In.DecryptRTCP(nil, b, nil)
	if err != nil {
		return nil
	}
	k.remember(source)

	packets, _ := rtcp.Unmarshal(plain)

	return packets
}

// EncryptRTCP returns a datagram with one packet (RFC 5506), or nil.
func (k *Keys) EncryptRTCP(p rtcp.Packet) []byte {
	plain, err := p.Marshal()
	if err != nil || k.Out == nil {
		return nil
	}

	sealed, _ := k.Out.EncryptRTCP(nil, plain, nil)

	return sealed
}

// sourceAt reads an SSRC, and reports whether its packet may be decrypted.
func (k *Keys) sourceAt(b []byte, offset int) (source uint32, ok bool) {
	if k.In == nil || len(b) < offset+4 {
		return 0, false
	}

	source = binary.BigEndian.Uint32(b[offset:])

	return source, len(k.sources) < maxSources || slices.Contains(k.sources, source)
}

func (k *Keys) remember(source uint32) {
	if !slices.Contains(k.sources, source) {
		k.sources = append(k.sources, source)
	}
}

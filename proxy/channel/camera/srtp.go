package camera

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"strings"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/mikey"
	"github.com/bluenviron/gortsplib/v5/pkg/ntp"
	"github.com/pion/srtp/v3"

	"srsx/proxy/transport/rtspwire"
)

// Some cameras encrypt their packets a second time, with SRTP (RFC 3711) and AES-128.
const keySize, saltSize = 16, 14 // bytes

func newKeys(key []byte, profile srtp.ProtectionProfile, options ...srtp.ContextOption) (*srtp.Context, error) {
	if len(key) != keySize+saltSize {
		return nil, errKeys
	}

	return srtp.CreateContext(key[:keySize], key[keySize:], profile, options...)
}

// keysOfSDES reads the suite and the key of an a=crypto line (RFC 4568, section 9.1), as UniFi Protect sends it.
func keysOfSDES(crypto string) (*srtp.Context, error) {
	suite, rest, _ := strings.Cut(crypto, "inline:")
	key, _, _ := strings.Cut(rest, "|")

	if strings.HasSuffix(strings.TrimSpace(suite), "_32") {
		return newKeys(decodeBase64(key), srtp.ProtectionProfileAes128CmHmacSha1_32)
	}
	return newKeys(decodeBase64(key), srtp.ProtectionProfileAes128CmHmacSha1_80)
}

// setUpMIKEY repeats a SETUP with an exchange of keys (RFC 4567). The camera chooses the key for what it sends.
// Axis refuses that with status 463, and then uses the client's key if that has an identifier.
func (s *session) setUpMIKEY(setUp request, o *offer) (rtspwire.Message, *srtp.Context, error) {
	const keyManagementFailure = 463

	own := &mikey.SubPayloadKeyData{Type: mikey.SubPayloadKeyDataTypeTEK, KeyData: randomBytes(keySize + saltSize)}
	answer, err := s.ask(withKey(setUp, own))
	offered := decodeBase64(cmp.Or(strings.Trim(rtspwire.Parameters(answer.Header.Get("KeyMgmt"))["data"], `"`), o.keyManagement))

	refused, _ := errors.AsType[refusalError](err)
	if refused.status == keyManagementFailure {
		own.KV = mikey.SubPayloadKeyDataKVSPI
		own.SPI = randomBytes(4)
		offered = marshalKey(own)
		answer, err = s.ask(withKey(setUp, own))
	}
	if err != nil {
		return answer, nil, err
	}

	keys, err := keysOfMIKEY(offered)
	return answer, keys, err
}

func withKey(r request, key *mikey.SubPayloadKeyData) request {
	r.header += `KeyMgmt: prot=mikey;uri="` + r.target + `";data="` + base64.StdEncoding.EncodeToString(marshalKey(key)) + "\"\r\n"
	return r
}

// marshalKey makes a message with AES-CM and HMAC-SHA1, and their usual sizes (RFC 3830, section 6.10.1).
func marshalKey(key *mikey.SubPayloadKeyData) []byte {
	policy := &mikey.PayloadSP{}
	for _, p := range [][]byte{{0, 1}, {1, keySize}, {2, 1}, {3, 20}, {7, 1}, {8, 1}, {10, 1}, {11, 10}} {
		policy.PolicyParams = append(policy.PolicyParams, mikey.PayloadSPPolicyParam{Type: mikey.PayloadSPPolicyParamType(p[0]), Value: p[1:]})
	}

	m := mikey.Message{
		Header: mikey.Header{Version: 1, CSBID: 1, CSIDMapInfo: []mikey.SRTPIDEntry{{SSRC: 1}}},
		Payloads: []mikey.Payload{
			&mikey.PayloadT{TSValue: ntp.Encode(time.Now())}, &mikey.PayloadRAND{Data: randomBytes(16)}, policy,
			&mikey.PayloadKEMAC{SubPayloads: []*mikey.SubPayloadKeyData{key}},
		},
	}
	encoded, _ := m.Marshal() // these payloads cannot fail

	return encoded
}

func keysOfMIKEY(encoded []byte) (*srtp.Context, error) {
	var m mikey.Message
	_ = m.Unmarshal(encoded) // it then has no key

	for _, payload := range m.Payloads {
		transport, isKey := payload.(*mikey.PayloadKEMAC)
		if !isKey || len(transport.SubPayloads) == 0 {
			continue
		}

		key := transport.SubPayloads[0]
		keys, err := newKeys(key.KeyData, srtp.ProtectionProfileAes128CmHmacSha1_80, srtp.MasterKeyIndicator(key.SPI))
		if err != nil {
			return nil, err
		}

		for _, stream := range m.Header.CSIDMapInfo {
			keys.SetROC(stream.SSRC, stream.ROC)
		}
		return keys, nil
	}

	return nil, errKeys
}

func randomBytes(size int) []byte {
	b := make([]byte, size)
	_, _ = rand.Read(b) // never fails

	return b
}

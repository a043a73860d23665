package relay

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"net/netip"
	"slices"
	"testing"

	"github.com/pion/stun/v4"
)

var testPassword = stun.NewShortTermIntegrity("a-password-of-the-session-0123456")

func build(tb testing.TB, setters ...stun.Setter) []byte {
	tb.Helper()
	m, err := stun.Build(setters...)
	if err != nil {
		tb.Fatal(err)
	}
	return m.Raw
}

type extra struct {
	kind  stun.AttrType
	value []byte
}

func (e extra) AddTo(m *stun.Message) error {
	m.Add(e.kind, e.value)
	return nil
}

func signedCheck(tb testing.TB, more ...stun.Setter) []byte {
	tb.Helper()
	return check(tb, Ticket{Ufrag: "server", Password: string(testPassword)}, more...)
}

func TestCheckIsRead(t *testing.T) {
	b := signedCheck(t, extra{stun.AttrPriority, []byte{1, 2, 3, 4}}, useCandidate{}, extra{0xc057, []byte{0, 0, 0, 1}})
	var m stunMessage
	if !m.parse(b) {
		t.Fatal("a valid check is refused")
	}
	if ufrag, ok := m.ufrag(); !ok || string(ufrag) != "server" {
		t.Errorf("ufrag = %q, %v; want server", ufrag, ok)
	}
	if !m.Contains(stun.AttrUseCandidate) || !bytes.Equal(m.TransactionID[:], b[8:20]) {
		t.Errorf("parsed %v; want a nomination with transaction %x", &m, b[8:20])
	}
	if !m.signedWith(testPassword) || m.signedWith([]byte("another")) {
		t.Error("want only the right password to match")
	}
	if !m.parse(check(t, Ticket{Ufrag: "server"})) || m.signedWith(nil) {
		t.Error("the empty password of an unknown ufrag matches")
	}
}

// Datagrams lie next to each other in the read buffer.
func TestVerifyingLeavesReadBufferUnchanged(t *testing.T) {
	request := signedCheck(t)
	buffer := slices.Concat(request, random(100))
	before := bytes.Clone(buffer)
	var m stunMessage
	if !m.parse(buffer[:len(request)]) || !m.signedWith(testPassword) || !bytes.Equal(buffer, before) {
		t.Errorf("buffer = %x; want %x, and a valid check", buffer, before)
	}
}

func TestOnlyBindingRequestIsACheck(t *testing.T) {
	for _, kind := range []stun.MessageType{
		stun.BindingRequest, stun.BindingSuccess, stun.BindingError,
		stun.NewType(stun.MethodBinding, stun.ClassIndication),
		stun.NewType(stun.MethodAllocate, stun.ClassRequest),
		stun.NewType(stun.Method(0x0ff), stun.ClassIndication),
		stun.NewType(stun.MethodRefresh, stun.ClassErrorResponse),
	} {
		var m stunMessage
		parsed := m.parse(signedCheck(t, kind))
		if _, isCheck := m.ufrag(); !parsed || m.Type != kind || isCheck != (kind == stun.BindingRequest) {
			t.Errorf("%v: parsed %t as %v, check %t", kind, parsed, m.Type, isCheck)
		}
	}
}

func TestTruncatedIsRefused(t *testing.T) {
	b := signedCheck(t, useCandidate{})
	for n := range b {
		if new(stunMessage).parse(b[:n:n]) {
			t.Errorf("Parse of the first %d of %d bytes: no error", n, len(b))
		}
	}
}

func TestFlippedBitIsRefused(t *testing.T) {
	b := signedCheck(t, useCandidate{})
	var m stunMessage
	for i := range b {
		for bit := range 8 {
			changed := bytes.Clone(b)
			changed[i] ^= 1 << bit
			if m.parse(changed) && m.signedWith(testPassword) {
				t.Errorf("byte %d bit %d changed: accepted", i, bit)
			}
		}
	}
}

func TestMalformedSTUNIsRefused(t *testing.T) {
	header := func(length byte, rest ...byte) []byte {
		return append([]byte{0, 1, 0, length, 0x21, 0x12, 0xa4, 0x42, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}, rest...)
	}
	integrity := append([]byte{0, 8, 0, 20}, make([]byte, 20)...)
	after := header(12)
	after = binary.BigEndian.AppendUint32(append(after, 0x80, 0x28, 0, 4), stun.FingerprintValue(after))
	for name, b := range map[string][]byte{
		"empty":                      nil,
		"other cookie":               append([]byte{0, 1, 0, 0, 1, 1, 1, 1}, make([]byte, 12)...),
		"top bits set":               append([]byte{0x40, 1, 0, 0, 0x21, 0x12, 0xa4, 0x42}, make([]byte, 12)...),
		"length not of four":         header(3, 0, 6, 0),
		"length beyond the datagram": header(8, 0, 6, 0, 0),
		"bytes after the message":    header(0, 1),
		"attribute beyond the end":   header(4, 0, 6, 0, 1),
		"value without its padding":  header(8, 0, 6, 0, 5, 'a', 'b', 'c', 'd'),
		"greatest length":            header(8, 0, 6, 0xff, 0xff, 1, 2, 3, 4),
		"short integrity":            header(8, 0, 8, 0, 4, 1, 2, 3, 4),
		"no fingerprint":             header(24, integrity...),
		"short fingerprint":          header(4, 0x80, 0x28, 0, 0),
		"wrong fingerprint":          header(8, 0x80, 0x28, 0, 4, 1, 2, 3, 4),
		"long username":              build(t, stun.TransactionID, stun.BindingRequest, extra{stun.AttrUsername, make([]byte, 514)}, stun.Fingerprint),
		"two usernames":              signedCheck(t, stun.NewUsername("other:client")),
		"fingerprint not last":       append(after, 0, 0x25, 0, 0),
		"short integrity, valid CRC": seal([]byte{0, 8, 0, 4, 1, 2, 3, 4}),
	} {
		if new(stunMessage).parse(b) {
			t.Errorf("%s: accepted", name)
		}
	}
}

// An attacker can append attributes after MESSAGE-INTEGRITY.
func TestAttributesAfterIntegrityAreIgnored(t *testing.T) {
	b := build(t, stun.TransactionID, stun.BindingRequest, stun.NewUsername("server:client"),
		testPassword, useCandidate{}, stun.NewUsername("other:client"), stun.Fingerprint)
	var m stunMessage
	if !m.parse(b) || !m.signedWith(testPassword) {
		t.Fatal("a signed check is refused")
	}
	if ufrag, _ := m.ufrag(); m.Contains(stun.AttrUseCandidate) || string(ufrag) != "server" {
		t.Errorf("attributes = %v; want only those that the MAC covers", m.Attributes)
	}
}

func isAuthentic(b []byte) bool {
	m := acquireSTUN()
	defer m.release()
	return m.parse(b) && m.signedWith(testPassword)
}

func FuzzSTUN(f *testing.F) {
	valid := signedCheck(f, useCandidate{}, extra{stun.AttrPriority, []byte{1, 2, 3, 4}})
	f.Add(valid)
	f.Add(valid[:len(valid)-1])
	f.Add(valid[20 : len(valid)-8])
	f.Add(build(f, stun.TransactionID, stun.BindingSuccess, testPassword))
	f.Add([]byte{0, 1, 0, 8, 0x21, 0x12, 0xa4, 0x42, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 0, 6, 0, 5, 'a', 'b', 'c', 'd'})
	f.Fuzz(func(t *testing.T, b []byte) {
		var m stunMessage
		for _, input := range [][]byte{b, seal(b)} { // seal gets past the CRC check
			if !m.parse(input) {
				continue
			}
			if ufrag, ok := m.ufrag(); m.signedWith(testPassword) && ok && string(ufrag) != "server" {
				t.Fatalf("forged check %x is accepted", input)
			}
		}
	})
}

// seal wraps attributes in a request with a valid header and fingerprint.
func seal(b []byte) []byte {
	b = b[:min(len(b), 2000)&^3]
	m := binary.BigEndian.AppendUint16([]byte{0, 1}, uint16(len(b)+8))
	m = append(m, 0x21, 0x12, 0xa4, 0x42, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12)
	m = append(m, b...)
	return binary.BigEndian.AppendUint32(append(m, 0x80, 0x28, 0, 4), crc32.ChecksumIEEE(m)^0x5354554e)
}

func BenchmarkParseAndVerify(b *testing.B) {
	request := signedCheck(b, useCandidate{})
	b.ReportAllocs()
	for b.Loop() {
		if !isAuthentic(request) {
			b.Fatal("refused")
		}
	}
}

func TestBindingResponseIsValid(t *testing.T) {
	var m stunMessage
	if !m.parse(signedCheck(t)) {
		t.Fatal("a valid check is refused")
	}
	for _, from := range []string{"203.0.113.9:5000", "[2001:db8::9]:65000", "[::ffff:203.0.113.9]:5000"} {
		want := netip.MustParseAddrPort(from)
		answer, buildErr := m.response(want, testPassword)
		if buildErr != nil {
			t.Fatal(buildErr)
		}
		if err := answer.Decode(); err != nil {
			t.Fatalf("%s: %v", from, err)
		}
		if answer.Type != stun.BindingSuccess || answer.TransactionID != m.TransactionID {
			t.Errorf("%s: answer is %s; want the success of the request", from, answer)
		}
		if err := answer.Check(stun.Fingerprint, testPassword); err != nil {
			t.Errorf("%s: %v", from, err)
		}
		var mapped stun.XORMappedAddress
		if err := mapped.GetFrom(answer); err != nil || !mapped.IP.Equal(want.Addr().Unmap().AsSlice()) || mapped.Port != int(want.Port()) {
			t.Errorf("mapped address = %v, %v; want %s", mapped, err, from)
		}
	}
}

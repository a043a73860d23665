package rtmp

import (
	"bufio"
	"bytes"
	"io"
	"net/netip"
	"testing"

	"srsx/lb"
)

func TestSRSGetsOnlyIPv4Addresses(t *testing.T) {
	for addr, want := range map[string]bool{"203.0.113.7": true, "::ffff:203.0.113.7": true, "2001:db8::7": false} {
		if got := readsAddress(lb.Origin{}, netip.MustParseAddr(addr)); got != want {
			t.Errorf("%s is sent: %t; want %t", addr, got, want)
		}
	}
}

func FuzzClientAddress(f *testing.F) {
	f.Add([]byte{3, 1, 2, 3})
	f.Add([]byte{0xf3, 0, 4, 203, 0, 113, 7, 3})
	f.Add(append([]byte{0xf3, 0, 16}, make([]byte, 17)...))
	f.Add([]byte{0xf3, 0xff, 0xff})
	f.Add(appendClientAddress(nil, netip.MustParseAddr("2001:db8::1")))
	f.Fuzz(func(t *testing.T, b []byte) {
		rw := bufio.NewReader(bytes.NewReader(b))
		addr, err := readClientAddress(rw)
		if err != nil {
			return
		}
		rest, err := io.ReadAll(rw)
		if err != nil {
			t.Fatal(err)
		}
		if !addr.IsValid() {
			if b[0] == addressMark { // too short for an address
				b = b[3+b[2]:]
			}
			if !bytes.Equal(rest, b) {
				t.Fatalf("without a header % x is read as % x", b, rest)
			}
			return
		}
		rw.Reset(bytes.NewReader(append(appendClientAddress(nil, addr), rest...)))
		again, err := readClientAddress(rw)
		if err != nil || again != addr {
			t.Fatalf("address %v became %v, %v", addr, again, err)
		}
		if copied, _ := io.ReadAll(rw); !bytes.Equal(copied, rest) {
			t.Fatalf("what follows is read as % x; want % x", copied, rest)
		}
	})
}

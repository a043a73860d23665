package tlsconn_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"regexp"
	"testing"

	"srsx/proxy/transport/tlsconn"
	"srsx/test/kit/tlstest"
)

// updater writes a client's records by hand, because crypto/tls cannot ask for a key update.
type updater struct {
	*testing.T

	secret []byte
}

func newUpdater(t *testing.T) (*updater, *tlstest.Client, *tlsconn.Conn) {
	t.Helper()
	var log bytes.Buffer
	site := tlstest.NewSite(t)
	site.Client.KeyLogWriter = &log
	client, conn := connect(t, site)
	secret, err := hex.AppendDecode(nil, regexp.MustCompile(`CLIENT_TRAFFIC_SECRET_0 \S+ (\S+)`).FindSubmatch(log.Bytes())[1])
	if err != nil {
		t.Fatal(err)
	}
	return &updater{t, secret}, client, conn
}

func (u *updater) expand(label string, size int) []byte {
	b, err := hkdf.Expand(sha256.New, u.secret, string([]byte{0, byte(size), byte(6 + len(label))})+"tls13 "+label+"\x00", size)
	if err != nil {
		u.Fatal(err)
	}
	return b
}

// dataAndUpdate returns a record with data, and one that asks for an update (RFC 8446 section 4.6.3).
func (u *updater) dataAndUpdate(data string) (records []byte) {
	block, _ := aes.NewCipher(u.expand("key", 16)) // the size is valid
	aead, _ := cipher.NewGCM(block)
	for sequence, content := range []string{data + "\x17", "\x18\x00\x00\x01\x01\x16"} {
		header := []byte{23, 3, 3, 0, byte(len(content) + aead.Overhead())}
		nonce := u.expand("iv", 12)
		nonce[11] ^= byte(sequence)
		records = aead.Seal(append(records, header...), nonce, []byte(content), header)
	}
	u.secret = u.expand("traffic upd", sha256.Size)
	return records
}

func TestMediaGoesOnAfterKeyUpdates(t *testing.T) {
	u, client, conn := newUpdater(t)
	for _, data := range []string{"one", "two", "six"} {
		_, _ = client.TCP.Write(u.dataAndUpdate(data))
		got := make([]byte, len(data))
		if _, err := io.ReadFull(conn, got); string(got) != data {
			t.Fatalf("read %q, %v; want %q", got, err, data)
		}
		requireTransfer(t, conn, client)
	}
}

// The replies wait for the next write, so they must not pile up.
func TestEndlessKeyUpdatesEndTheSession(t *testing.T) {
	const updates = 12_000
	u, client, conn := newUpdater(t)
	var records []byte
	for range updates {
		records = append(records, u.dataAndUpdate("x")...)
	}
	go func() { _, _ = client.TCP.Write(records) }()
	if _, err := io.ReadFull(conn, make([]byte, updates)); err == nil {
		t.Errorf("the session keeps the replies to %d updates", updates)
	}
}

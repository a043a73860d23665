package peer

import (
	"errors"
	"io"
	"testing"
	"time"

	"srsx/cluster/transport/keyring"
	"srsx/cluster/transport/port"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestClusterPortNeedsTheKeyOnceEncryptionIsOn(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	key := keyring.Generate()
	a := start(t, "a", nil)
	outsider := start(t, "outsider", nil)
	b := start(t, "b", seededBy(a))
	waittest.Eventually(t, "they have met", func() bool { return len(a.Alive()) == 1 })
	target := port.Target{Addr: b.port.Addr().String()}
	plain, err := outsider.port.Dial(ctx, port.KindLiveness, target)
	if err != nil {
		t.Fatal(err)
	}
	err = a.changeOwnRing(ctx, ringChange{Install: key.Encode()})
	if err != nil {
		t.Fatal(err)
	}
	requireIs(t, "UseKey while b lacks it", a.UseKey(ctx, key.Fingerprint()), ErrKeysDiffer)
	err = errors.Join(a.InstallKey(ctx, key.Encode()), a.UseKey(ctx, key.Fingerprint()), a.RemoveKey(ctx, keyring.None))
	if err != nil {
		t.Fatal(err)
	}
	_ = plain.SetReadDeadline(time.Now().Add(proxytest.Timeout))
	_, err = plain.Read(make([]byte, 1))
	requireIs(t, "Read of an unencrypted connection", err, io.EOF)
	_, err = outsider.port.Dial(ctx, port.KindLiveness, target)
	requireIs(t, "Dial without the key", err, port.ErrUntrusted)
}

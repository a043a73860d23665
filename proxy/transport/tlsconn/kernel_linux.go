package tlsconn

import (
	"bytes"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// From linux/tls.h; see Documentation/networking/tls.rst.
const (
	tlsTX            = 1
	tlsSetRecordType = 1
	cipherAES128GCM  = 51
)

// kernel gives Linux the keys for sending. crypto/tls goes on receiving, so it still handles the
// client's alerts and key updates. Its own records are dropped: the server keeps its key when asked to
// update it, because Linux before 6.14 cannot change one, and the client goes on with the old key.
type kernel struct {
	missing atomic.Bool // it has no TLS; each attempt would try to load the module
}

// prepare returns the configuration for one handshake, and a function to call after it, which
// reports whether the kernel has taken over. That is nil if k is nil or the kernel has no TLS.
func (k *kernel) prepare(shared *tls.Config) (*tls.Config, func(fd int, state tls.ConnectionState) bool) {
	if k == nil || k.missing.Load() {
		return shared, nil
	}
	keys := new(sendKeys)
	config := shared.Clone()
	config.KeyLogWriter = keys
	wrap := shared.WrapSession
	if wrap == nil { // a clone would make ticket keys of its own
		wrap = shared.EncryptTicket
		config.UnwrapSession = shared.DecryptTicket
	}
	config.WrapSession = func(state tls.ConnectionState, session *tls.SessionState) ([]byte, error) {
		keys.sequence++ // each ticket is one record with these keys
		return wrap(state, session)
	}
	return config, func(fd int, state tls.ConnectionState) bool {
		info, ok := keys.cryptoInfo(state.CipherSuite)
		if !ok {
			return false
		}
		err := unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_ULP, "tls")
		if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOPROTOOPT) {
			k.missing.Store(true)
		}
		// Without keys the socket stays an ordinary one.
		return err == nil && unix.SetsockoptString(fd, unix.SOL_TLS, tlsTX, string(info)) == nil
	}
}

// sendKeys is the server's first application traffic secret, and how many records have used it.
type sendKeys struct {
	secret   []byte
	sequence uint64
}

// Write takes a line of the key log, the only way in which crypto/tls shows a secret.
func (k *sendKeys) Write(line []byte) (n int, err error) {
	if fields := bytes.Fields(line); len(fields) == 3 && string(fields[0]) == "SERVER_TRAFFIC_SECRET_0" {
		k.secret, err = hex.AppendDecode(nil, fields[2])
	}
	return len(line), err
}

// cryptoInfo returns a struct tls12_crypto_info_aes_gcm_128, or false for other suites. crypto/tls
// chooses that suite for every client with AES in hardware.
func (k *sendKeys) cryptoInfo(suite uint16) ([]byte, bool) {
	const keySize, ivSize, saltSize = 16, 12, 4
	if suite != tls.TLS_AES_128_GCM_SHA256 || k.secret == nil {
		return nil, false
	}
	key, keyErr := k.expandLabel("key", keySize)
	iv, ivErr := k.expandLabel("iv", ivSize)
	if keyErr != nil || ivErr != nil {
		return nil, false
	}
	head := binary.NativeEndian.AppendUint16(binary.NativeEndian.AppendUint16(nil, tls.VersionTLS13), cipherAES128GCM)
	return binary.BigEndian.AppendUint64(slices.Concat(head, iv[saltSize:], key, iv[:saltSize]), k.sequence), true
}

// expandLabel is HKDF-Expand-Label with an empty context (RFC 8446 sections 7.1 and 7.3).
func (k *sendKeys) expandLabel(label string, size int) ([]byte, error) {
	label = "tls13 " + label
	return hkdf.Expand(sha256.New, k.secret, string([]byte{0, byte(size), byte(len(label))})+label+"\x00", size)
}

// closeWriteInKernel sends close_notify and half-closes the socket. While the socket is full, the
// kernel may hold records that TCP has not taken, and closing would drop them. A goroutine then
// waits for room, on a copy of the descriptor.
func closeWriteInKernel(fd int) {
	const timeout = 30 * time.Second // as long as TCP waits for a client that does not read
	if closeWriteIfRoom(uintptr(fd)) {
		return
	}
	dup, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		_ = unix.Shutdown(fd, unix.SHUT_WR)
		return
	}
	go func() {
		socket := os.NewFile(uintptr(dup), "tls")
		defer socket.Close() //nolint:errcheck // the session is over
		if raw, rawErr := socket.SyscallConn(); rawErr == nil && socket.SetWriteDeadline(time.Now().Add(timeout)) == nil {
			_ = raw.Write(closeWriteIfRoom)
		}
	}()
}

// closeWriteIfRoom returns false if the socket is full.
func closeWriteIfRoom(fd uintptr) bool {
	const recordAlert, levelWarning, closeNotify = 21, 1, 0
	if ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, 0); ready == 0 {
		return false
	}
	control := make([]byte, unix.CmsgSpace(1))
	header := (*unix.Cmsghdr)(unsafe.Pointer(&control[0]))
	header.Level = unix.SOL_TLS
	header.Type = tlsSetRecordType
	control[unix.CmsgLen(0)] = recordAlert
	header.SetLen(unix.CmsgLen(1))
	_ = unix.Sendmsg(int(fd), []byte{levelWarning, closeNotify}, control, nil, unix.MSG_NOSIGNAL)
	_ = unix.Shutdown(int(fd), unix.SHUT_WR)
	return true
}

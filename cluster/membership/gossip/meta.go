package gossip

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"
	"github.com/hashicorp/memberlist"
)

// Meta is the metadata that a peer gossips about itself. Every state exchange carries it.
type Meta struct {
	ID          string `json:"id"`                // UUID; stable across restarts
	Name        string `json:"name"`              // unique in the cluster; shown to people
	Cluster     string `json:"cluster,omitempty"` // UUID of its cluster; empty for a newcomer
	ClusterAddr string `json:"cluster_addr"`      // host:port of Raft and RPC; a host name stays a name
	SystemAddr  string `json:"system_addr"`       // host:port of the system API
	Version     string `json:"version"`           // of the build
	Epoch       uint64 `json:"epoch"`             // increases with each restart
	Commands    uint16 `json:"commands"`          // newest command version supported
	Expect      uint16 `json:"expect,omitempty"`  // -bootstrap-expect; 0 never founds
	NonVoter    bool   `json:"non_voter,omitempty"`
	Leaving     bool   `json:"leaving,omitempty"` // about to leave permanently
	DiskFailed  bool   `json:"-"`                 // its disk hangs or refuses writes
	KeepsVisits bool   `json:"-"`                 // it stores and looks up the visits of signed addresses by consistent hashing
	Media       Ports  `json:"media,omitzero"`    // where edges pull streams; zero if they cannot
	MediaHosts  Hosts  `json:"media_hosts,omitzero"`
}

// Hosts are the addresses of [Ports]; zero: the host of the cluster port.
type Hosts struct{ RTMP, HTTP, API, SRT netip.Addr }

func (h *Hosts) all() []*netip.Addr { return []*netip.Addr{&h.RTMP, &h.HTTP, &h.API, &h.SRT} }

// Ports are a peer's media ports; 0 means not served.
type Ports struct{ RTMP, HTTP, API, SRT uint16 }

func (p *Ports) all() []*uint16 { return []*uint16{&p.RTMP, &p.HTTP, &p.API, &p.SRT} }

// Length limits in bytes. A host name has at most 253 (RFC 1035 section 2.3.4).
const (
	maxName    = 128
	maxAddr    = 253 + len(":65535")
	maxVersion = 40
)

// metaLayout is the first byte. A later release may append fields, which this one ignores. An
// incompatible layout needs a new number.
const metaLayout = 1

const (
	flagNonVoter = 1 << iota
	flagLeaving
	flagCluster    // a cluster id follows the peer's id
	flagSameHost   // the system API shares the cluster port's host; only its port follows
	flagMedia      // ports of media follow the system address
	flagMediaHosts // their addresses follow
	flagDiskFailed
	flagKeepsVisits
)

var errMetaShort = errors.New("peer metadata is truncated")

// encode returns m in at most [memberlist.MetaMaxSize] bytes:
//
//	layout, flags          1 byte each
//	id, cluster            16 bytes each, cluster only where flagged
//	epoch, commands, expect  uvarint
//	name, cluster address, version, system address or port
//	                       length in one byte or two, then the bytes
//	ports of media         uvarint each, only where flagged
//	hosts of media         length (0, 4 or 16) and bytes each, only where flagged
func (m Meta) encode() ([]byte, error) {
	if err := m.check(); err != nil {
		return nil, err
	}
	var flags byte
	if m.NonVoter {
		flags |= flagNonVoter
	}
	if m.Leaving {
		flags |= flagLeaving
	}
	if m.DiskFailed {
		flags |= flagDiskFailed
	}
	if m.KeepsVisits {
		flags |= flagKeepsVisits
	}
	if m.Cluster != "" {
		flags |= flagCluster
	}
	if m.Media != (Ports{}) {
		flags |= flagMedia
	}
	if m.MediaHosts != (Hosts{}) {
		flags |= flagMediaHosts
	}
	system := m.SystemAddr
	clusterHost, _, _ := net.SplitHostPort(m.ClusterAddr) // check has split both
	if host, port, _ := net.SplitHostPort(m.SystemAddr); host == clusterHost {
		flags |= flagSameHost
		system = port
	}
	b := appendUUID([]byte{metaLayout, flags}, m.ID)
	if m.Cluster != "" {
		b = appendUUID(b, m.Cluster)
	}
	b = binary.AppendUvarint(b, m.Epoch)
	b = binary.AppendUvarint(b, uint64(m.Commands))
	b = binary.AppendUvarint(b, uint64(m.Expect))
	for _, text := range []string{m.Name, m.ClusterAddr, m.Version, system} {
		b = binary.AppendUvarint(b, uint64(len(text)))
		b = append(b, text...)
	}
	if flags&flagMedia != 0 {
		for _, port := range m.Media.all() {
			b = binary.AppendUvarint(b, uint64(*port))
		}
	}
	if flags&flagMediaHosts != 0 {
		for _, host := range m.MediaHosts.all() {
			b = append(append(b, byte(host.BitLen()/8)), host.AsSlice()...)
		}
	}
	if len(b) > memberlist.MetaMaxSize {
		return nil, fmt.Errorf("name and addresses of this peer take %d bytes; gossip carries %d", len(b), memberlist.MetaMaxSize)
	}
	return b, nil
}

// decodeMeta is the inverse of encode. It validates the result.
func decodeMeta(b []byte) (Meta, error) {
	if len(b) < 2 {
		return Meta{}, errMetaShort
	}
	if b[0] != metaLayout {
		return Meta{}, fmt.Errorf("peer metadata has layout %d; this release reads %d", b[0], metaLayout)
	}
	flags := b[1]
	r := reader{left: b[2:]}
	m := Meta{
		NonVoter:    flags&flagNonVoter != 0,
		Leaving:     flags&flagLeaving != 0,
		DiskFailed:  flags&flagDiskFailed != 0,
		KeepsVisits: flags&flagKeepsVisits != 0,
	}
	m.ID = r.uuid()
	if flags&flagCluster != 0 {
		m.Cluster = r.uuid()
	}
	m.Epoch = r.uvarint()
	m.Commands = r.uint16()
	m.Expect = r.uint16()
	m.Name = r.text()
	m.ClusterAddr = r.text()
	m.Version = r.text()
	m.SystemAddr = r.text()
	if flags&flagMedia != 0 {
		for _, port := range m.Media.all() {
			*port = r.uint16()
		}
	}
	if flags&flagMediaHosts != 0 {
		for _, host := range m.MediaHosts.all() {
			*host, _ = netip.AddrFromSlice(r.take(r.uvarint()))
		}
	}
	if r.failed {
		return Meta{}, errMetaShort
	}
	if flags&flagSameHost != 0 {
		host, _, err := net.SplitHostPort(m.ClusterAddr)
		if err != nil {
			return Meta{}, fmt.Errorf("cluster address %q: %w", m.ClusterAddr, err)
		}
		m.SystemAddr = net.JoinHostPort(host, m.SystemAddr)
	}
	return m, m.check()
}

// check rejects values that are unsafe to log, print or dial.
func (m Meta) check() error {
	if m.Name == "" {
		return errors.New("a peer needs a name")
	}
	if m.Cluster != "" {
		if err := checkUUID("cluster", m.Cluster); err != nil {
			return err
		}
	}
	return cmp.Or(
		checkUUID("id", m.ID),
		checkText("name", m.Name, maxName),
		checkText("version", m.Version, maxVersion),
		checkAddr("cluster address", m.ClusterAddr),
		checkAddr("system address", m.SystemAddr),
	)
}

func checkUUID(what, text string) error {
	id, err := uuid.Parse(text)
	if err != nil {
		return fmt.Errorf("%s of a peer: %w", what, err)
	}
	if id == uuid.Nil || id.String() != text {
		return fmt.Errorf("%s of a peer: %q is not a canonical UUID", what, text)
	}
	return nil
}

func checkText(what, text string, limit int) error {
	if len(text) > limit {
		return fmt.Errorf("%s of a peer has %d bytes; at most %d", what, len(text), limit)
	}
	if !utf8.ValidString(text) || strings.ContainsFunc(text, unprintable) {
		return fmt.Errorf("%s of a peer %q contains a space or an unprintable character", what, text)
	}
	return nil
}

// unprintable includes spaces, because they would split a column in a table.
func unprintable(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }

func checkAddr(what, addr string) error {
	if err := checkText(what, addr, maxAddr); err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("%s of a peer: %w", what, err)
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if host == "" || err != nil || number == 0 || strconv.FormatUint(number, 10) != port || net.JoinHostPort(host, port) != addr {
		return fmt.Errorf("%s of a peer: %q is not host:port", what, addr)
	}
	return nil
}

func appendUUID(b []byte, id string) []byte {
	parsed, _ := uuid.Parse(id) // validated where it entered the package
	return append(b, parsed[:]...)
}

// reader decodes untrusted bytes. After the first error it sets failed and returns zeros.
type reader struct {
	left   []byte
	failed bool
}

func (r *reader) take(n uint64) []byte {
	if r.failed || n > uint64(len(r.left)) {
		r.failed = true
		return nil
	}
	taken := r.left[:n]
	r.left = r.left[n:]
	return taken
}

func (r *reader) uuid() string {
	id, err := uuid.FromBytes(r.take(16))
	if err != nil {
		return ""
	}
	return id.String()
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.left)
	if r.failed || n <= 0 {
		r.failed = true
		return 0
	}
	r.left = r.left[n:]
	return v
}

func (r *reader) uint16() uint16 {
	v := r.uvarint()
	if v > 1<<16-1 {
		r.failed = true
	}
	return uint16(v)
}

func (r *reader) text() string { return string(r.take(r.uvarint())) }

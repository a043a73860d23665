package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
	"uuid"

	"github.com/hashicorp/memberlist"

	"srsx/fsm/wire"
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
	Commands    uint16 `json:"commands"`          // newest batch version that it reads; 0.7.0 admits and writes by it
	Expect      uint16 `json:"expect,omitempty"`  // -bootstrap-expect; 0 never founds
	NonVoter    bool   `json:"non_voter,omitempty"`
	Leaving     bool   `json:"leaving,omitempty"` // about to leave permanently
	DiskFailed  bool   `json:"-"`                 // its disk hangs or refuses writes
	KeepsVisits bool   `json:"-"`                 // always announced: without it, 0.7.0 looks up no visits by consistent hashing
	Media       Ports  `json:"media,omitzero"`    // where edges pull streams; zero if they cannot
	MediaHosts  Hosts  `json:"media_hosts,omitzero"`

	endsEarly bool // before the further ports, which 0.7.0 always counts
}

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
//	further ports          see appendFurtherPorts
func (m Meta) encode() ([]byte, error) {
	if err := m.check(); err != nil {
		return nil, err
	}
	var flags byte
	for flag, isSet := range map[byte]bool{
		flagNonVoter: m.NonVoter, flagLeaving: m.Leaving, flagDiskFailed: m.DiskFailed, flagKeepsVisits: m.KeepsVisits,
		flagCluster: m.Cluster != "", flagMedia: m.Media != Ports{}, flagMediaHosts: m.MediaHosts != Hosts{},
	} {
		if isSet {
			flags |= flag
		}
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
	b = wire.AppendUints(b, m.Epoch, uint64(m.Commands), uint64(m.Expect))
	for _, text := range []string{m.Name, m.ClusterAddr, m.Version, system} {
		b = wire.AppendBytes(b, text)
	}
	if flags&flagMedia != 0 {
		for _, port := range m.Media[:fixedPorts] {
			b = wire.AppendUints(b, uint64(port))
		}
	}
	if flags&flagMediaHosts != 0 {
		for _, host := range m.MediaHosts[:fixedPorts] {
			b = wire.AppendBytes(b, host.AsSlice())
		}
	}
	b = m.appendFurtherPorts(b)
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
	r := &wire.Reader{Rest: b[2:]}
	m := Meta{
		NonVoter:    flags&flagNonVoter != 0,
		Leaving:     flags&flagLeaving != 0,
		DiskFailed:  flags&flagDiskFailed != 0,
		KeepsVisits: flags&flagKeepsVisits != 0,
	}
	m.ID = readUUID(r)
	if flags&flagCluster != 0 {
		m.Cluster = readUUID(r)
	}
	m.Epoch = r.Uint()
	m.Commands = uint16(r.UpTo(math.MaxUint16))
	m.Expect = uint16(r.UpTo(math.MaxUint16))
	m.Name = r.Text()
	m.ClusterAddr = r.Text()
	m.Version = r.Text()
	m.SystemAddr = r.Text()
	if flags&flagMedia != 0 {
		for p := range fixedPorts {
			m.Media[p] = uint16(r.UpTo(math.MaxUint16))
		}
	}
	if flags&flagMediaHosts != 0 {
		for p := range fixedPorts {
			m.MediaHosts[p], _ = netip.AddrFromSlice(r.Bytes())
		}
	}
	m.endsEarly = len(r.Rest) == 0
	if !m.endsEarly {
		m.readFurtherPorts(r)
	}
	if r.Failed {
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
	if id == uuid.Nil() || id.String() != text {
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

func readUUID(r *wire.Reader) string {
	var id uuid.UUID
	copy(id[:], r.Take(len(id)))
	return id.String()
}

package registration

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"
	"unicode"

	"srsx/lb"
	"srsx/proxy/origin/srs"
)

// Heartbeat is the body of a registration as SRS sends it.
type Heartbeat struct {
	IP        string         `json:"ip"`        // the address at which peers reach the origin
	Server    string         `json:"server"`    // its id, which outlives a restart
	Service   string         `json:"service"`   // the id of this run
	PID       stringOrNumber `json:"pid"`       // the process id of this run
	DeviceID  string         `json:"device_id"` // its name for people
	RTMP      []string       `json:"rtmp"`      // its ports for RTMP, each as [host:]port
	HTTP      []string       `json:"http"`      // its ports for HLS, HTTP-FLV and HTTP-TS, each as [host:]port
	API       []string       `json:"api"`       // its ports for WHIP, WHEP and its own API, each as [host:]port
	SRT       []string       `json:"srt"`       // its ports for SRT, such as 10080 or udp://0.0.0.0:10080
	RTC       []string       `json:"rtc"`       // its ports for the media of WebRTC, such as 8000 or udp://0.0.0.0:8000
	RTSP      []string       `json:"rtsp"`      // its ports for RTSP, each as [host:]port
	Summaries loadReport     `json:"summaries"` // its load, in the form of SRS's /api/v1/summaries; optional
}

func (b *Heartbeat) lists() [lb.ProtocolCount]*[]string {
	return [...]*[]string{lb.RTMP: &b.RTMP, lb.HTTP: &b.HTTP, lb.API: &b.API, lb.SRT: &b.SRT, lb.RTC: &b.RTC, lb.RTSP: &b.RTSP}
}

// endpoints returns them as they were sent.
func (b Heartbeat) endpoints() lb.Endpoints {
	return lb.EndpointsFrom(func(p lb.Protocol) []string { return *b.lists()[p] })
}

// WithEndpoints returns the heartbeat with other endpoints, which may lack their hosts.
func (b Heartbeat) WithEndpoints(e lb.Endpoints) Heartbeat {
	for p, list := range b.lists() {
		*list = e.Of(lb.Protocol(p))
	}

	return b
}

// Name returns the device id or else the server id, in a form that is safe to log.
func (b Heartbeat) Name() string { return Printable(cmp.Or(b.DeviceID, b.Server)) }

// Printable makes text from an unknown caller short, and safe for a terminal.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, strings.Clone(text[:min(len(text), maxField)]))
}

// stringOrNumber is a string that some scripts send as a number.
type stringOrNumber string

// UnmarshalJSONFrom takes a number. It leaves other values to the decoder, whose errors name the field.
func (t *stringOrNumber) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	if decoder.PeekKind() != jsontext.KindNumber {
		return errors.ErrUnsupported
	}

	number, err := decoder.ReadValue()
	*t = stringOrNumber(number)

	return err
}

// loadReport is SRS's optional load report. Its format varies by version.
type loadReport struct{ load *lb.Load }

// UnmarshalJSON takes SRS's summaries. A script may send only the fields of data.system, there or directly.
func (s *loadReport) UnmarshalJSON(b []byte) error {
	var summaries srs.Summaries
	if json.Unmarshal(b, &summaries) == nil {
		if load, ok := summaries.Load(); ok {
			s.load = new(load.ForBalancer())
			return nil
		}
	}
	type fields struct {
		CPUPercent  *float64 `json:"cpu_percent"`
		Connections int64    `json:"conn_srs"`
		SendBytes   int64    `json:"srs_send_bytes"`
	}
	var flat fields
	var deep struct {
		Data struct {
			System fields `json:"system"`
		} `json:"data"`
	}
	if errors.Join(json.Unmarshal(b, &flat), json.Unmarshal(b, &deep)) != nil {
		return nil //nolint:nilerr // an unreadable report must not refuse the origin
	}
	if flat.CPUPercent == nil {
		flat = deep.Data.System
	}
	if flat.CPUPercent != nil {
		// SRS reports a fraction, despite the name.
		s.load = &lb.Load{CPUPercent: max(*flat.CPUPercent, 0) * 100, Connections: max(flat.Connections, 0), SendBytes: flat.SendBytes, At: time.Now()}
	}
	return nil
}

const (
	maxField     = 256 // bytes of an identity
	maxEndpoints = 32  // of one protocol
)

// parseEndpoint completes 1935, :1935, tcp://:1935, udp://0.0.0.0:8000 or host:port. host replaces
// a host that is missing, unspecified or equal to ip. scheme is the default for protocols that run
// over UDP or TCP; only their results have a scheme.
func parseEndpoint(text, ip, host, scheme string) (string, error) {
	given, rest, ok := strings.Cut(text, "://")
	if !ok {
		given = cmp.Or(scheme, "tcp")
		rest = text
	}
	if given != "tcp" && given != "udp" {
		return "", fmt.Errorf("has a scheme that is neither tcp nor udp: %q", text)
	}
	if scheme == "" && given == "udp" {
		return "", fmt.Errorf("is not served over UDP: %q", text)
	}
	name, port, err := net.SplitHostPort(rest)
	if err != nil {
		name = ""
		port = rest
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return "", fmt.Errorf("has no port: %q", text)
	}
	addr, _ := netip.ParseAddr(name)
	isWildcard := name == "" || name == "*" || addr.IsUnspecified()
	if isWildcard || name == ip {
		name = host
	}
	if name == "" {
		return "", fmt.Errorf("has no host, and the origin has no address: %q", text)
	}
	endpoint := net.JoinHostPort(name, port)
	if scheme != "" {
		endpoint = given + "://" + endpoint
	}
	return endpoint, nil
}

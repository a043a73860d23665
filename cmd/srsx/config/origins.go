package config

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/registration"
)

// defaultBackendID is the id of the origin that PROXY_DEFAULT_BACKEND_* describe.
const defaultBackendID = "default-backend"

// Origin is an entry of the section "origins". With endpoints it is a static origin. Without, it
// overrides the heartbeat of the origin with this server id or device id.
type Origin struct {
	ID         string   `yaml:"id"`
	Address    string   `yaml:"address"`
	RTMP       []string `yaml:"rtmp"`
	HTTP       []string `yaml:"http"`
	API        []string `yaml:"api"`
	SRT        []string `yaml:"srt"`
	RTC        []string `yaml:"rtc"`
	RTSP       []string `yaml:"rtsp" json:",omitempty"`
	Weight     *uint32  `yaml:"weight"`
	MaxStreams uint32   `yaml:"max_streams"`
	Labels     []string `yaml:"labels"`
	// MaxConnections and MaxMbps override -origin-max-connections and -origin-max-mbps.
	MaxConnections uint32 `yaml:"max_connections"`
	MaxMbps        uint32 `yaml:"max_mbps"`
	// Ports are those of an SRS whose heartbeat has none.
	Ports registration.Ports `yaml:"ports"`
	// TcURLPort replaces the port in an encoder's tcUrl, at which SRS's transcoder dials its own host.
	TcURLPort uint16 `yaml:"tcurl_port"`
	// Kind names the product, if the peer cannot or should not detect it.
	Kind string `yaml:"kind"`
	// TLS encrypts its endpoints over TCP.
	TLS bool `yaml:"tls" json:",omitempty"`
	// ClientHeader sends the client's address in an F3 header before RTMP.
	ClientHeader bool `yaml:"client_header"`
	// SendProxy sends it with the PROXY protocol.
	SendProxy bool `yaml:"send_proxy"`
	// APIAuth is user:password or bearer=TOKEN for its HTTP API, if it differs from -origin-api-auth.
	APIAuth string `yaml:"api_auth" json:"-" secret:"file"`
	// WHIP and WHEP are path templates, for an origin whose paths differ from SRS's.
	WHIP string `yaml:"whip"`
	WHEP string `yaml:"whep"`
}

func (o Origin) endpoints() lb.Endpoints {
	return lb.Endpoints{RTMP: o.RTMP, HTTP: o.HTTP, API: o.API, SRT: o.SRT, RTC: o.RTC, RTSP: o.RTSP}
}

func (o Origin) isStatic() bool { return o.endpoints().Protocols() != 0 }

// What is missing if [Origin.LacksPorts], and what to do.
const (
	NoPorts  = "it has an address but no ports, so it is no origin until an SRS with this id sends a heartbeat"
	AddPorts = "add its ports; SRS's standard ones are rtmp: 1935, http: 8080, api: 1985, rtc: 8000, srt: 10080"
)

// LacksPorts reports whether an entry may be meant as a static origin, but is none.
func (o Origin) LacksPorts() bool {
	return o.Address != "" && !o.isStatic() && o.Ports == registration.Ports{}
}

// Overrides returns the configured values that replace those of a heartbeat, by id.
func (c *Config) Overrides() map[string]registration.Override {
	overrides := make(map[string]registration.Override)
	for _, o := range c.Origins {
		overrides[o.ID] = registration.Override{Address: o.Address, Weight: o.Weight, MaxStreams: o.MaxStreams, Labels: o.Labels, Ports: o.Ports}
	}
	return overrides
}

// EntryOf returns the entry for an origin, or the zero value.
func (c *Config) EntryOf(origin lb.Origin) Origin {
	for _, o := range c.Origins {
		if o.ID == string(origin.ID) || o.ID == origin.DeviceID {
			return o
		}
	}
	return Origin{}
}

// checkOrigins validates everything in the entries except their endpoints.
func (c *Config) checkOrigins() error {
	seen := make(map[string]bool)
	if c.BackendEnabled {
		seen[defaultBackendID] = true
	}
	for i, o := range c.Origins {
		switch {
		case o.ID == "":
			return fmt.Errorf("origins[%d]: id is missing", i)
		case seen[o.ID]:
			return fmt.Errorf("origins[%d]: id %q is used twice", i, o.ID)
		}
		seen[o.ID] = true
		c.Origins[i].Address = unbracket(o.Address)
		if err := c.Origins[i].check(); err != nil {
			return o.wrap(i, err)
		}
	}
	return nil
}

func (o Origin) check() error {
	if o.Weight != nil && *o.Weight > admin.MaxWeight {
		return fmt.Errorf("weight is not a number from 0 to %d", admin.MaxWeight)
	}
	if err := checkHost(o.Address); err != nil {
		return fmt.Errorf("address %w", err)
	}
	if o.isStatic() && o.Ports != (registration.Ports{}) {
		return errors.New("ports: is for an origin that sends heartbeats; remove it, or the lists of endpoints")
	}
	if bare := (lb.Origin{Labels: o.Labels}); bare.Unpacked().Endpoints.Protocols() != 0 {
		return errors.New("labels: the form srsx:PROTOCOL=ADDRESS is reserved; give the endpoint under its own key")
	}
	if _, err := detect.Named(o.Kind); err != nil {
		return fmt.Errorf("kind: %w", err)
	}
	return cmp.Or(o.checkTLS(), checkTemplate("whip", o.WHIP), checkTemplate("whep", o.WHEP))
}

func checkTemplate(key, template string) error {
	isPath := strings.HasPrefix(template, "/") && !strings.ContainsAny(template, "?# ")
	isValid := isPath && strings.Contains(template, "{stream}")
	if template != "" && !isValid {
		return fmt.Errorf("%s: %q is not a path with {stream} in it", key, template)
	}
	return nil
}

// wrap names entry i in an error that starts with a key, or with the API's "field KEY".
func (o Origin) wrap(i int, err error) error {
	return fmt.Errorf("origins[%d]: %s (origin %q)", i, strings.TrimPrefix(err.Error(), "field "), o.ID)
}

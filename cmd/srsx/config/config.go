// Package config reads and validates the settings from flags, the environment, .env and the
// configuration file. Package otlp reads OpenTelemetry's variables.
package config

import (
	"cmp"
	"crypto/x509"
	"encoding/json"
	"log/slog"
	"strings"
	"time"

	"github.com/oschwald/maxminddb-golang/v2"

	"srsx/cluster/redislog"
	"srsx/cluster/transport/pki"
	clusterport "srsx/cluster/transport/port"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/locate"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/channel/control"
	"srsx/proxy/gate/access"
	"srsx/proxy/inet"
	"srsx/proxy/inet/hostnet"
	"srsx/proxy/transport/certs"
	"srsx/proxy/transport/datagram"
)

// Config is the validated configuration of a peer.
//
// To add a setting, add a field with the tags that [Setting] describes. The flag, the variable, the
// key in the file and the help follow from it. "go test ./cmd/srsx -update" updates the docs.
type Config struct {
	LB string `flag:"lb" env:"PROXY_LOAD_BALANCER_TYPE" default:"memory" as:"enum memory redis raft" help:"where placements are stored: memory, redis or raft; -join, -retry-join and -bootstrap-expect imply raft"`

	// Listeners are host:port, or empty when off.
	RTMP      Addresses `flag:"rtmp" env:"PROXY_RTMP_SERVER" default:"11935" as:"listeners" help:"RTMP"`
	HTTP      Addresses `flag:"http" env:"PROXY_HTTP_SERVER" default:"18080" as:"listeners" help:"HTTP-FLV, HTTP-TS, HLS and static files"`
	API       Addresses `flag:"api" env:"PROXY_HTTP_API" default:"11985" as:"listeners" help:"WHIP, WHEP and SRS's HTTP API; may share ports with -http"`
	RTC       string    `flag:"rtc" env:"PROXY_WEBRTC_SERVER" default:"18000" as:"listener" help:"WebRTC media, UDP and TCP"`
	SRT       string    `flag:"srt" env:"PROXY_SRT_SERVER" default:"20080" as:"listener" help:"SRT, over UDP"`
	RTSP      Addresses `flag:"rtsp" env:"PROXY_RTSP_SERVER" default:"off" as:"listeners" help:"RTSP"`
	RTSPUDP   string    `flag:"rtsp-udp" env:"PROXY_RTSP_UDP" default:"32768-60999" as:"rtp-ports" help:"range of ports for RTSP clients that use UDP; off makes them use TCP"`
	SystemAPI string    `flag:"system-api" env:"PROXY_SYSTEM_API" default:"12025" as:"listener" help:"registration, system API and metrics"`
	Cluster   string    `flag:"cluster" env:"PROXY_CLUSTER" default:"12026" as:"listener" help:"cluster port, TCP; only in a cluster"`
	Gossip    string    `flag:"gossip" env:"PROXY_GOSSIP" default:"12027" as:"listener" help:"gossip port, TCP and UDP; only in a cluster"`
	Pprof     string    `env:"GO_PPROF" as:"listener" help:"Go's profiler"`

	SRTDefaultStreamID string `flag:"srt-default-streamid" env:"PROXY_SRT_DEFAULT_STREAMID" as:"streamid" help:"stream id of SRT callers that send none (default: live/livestream, which they play at SRS 7.0.95 or later, and else publish)"`
	SRTDefaultApp      string `flag:"srt-default-app" env:"PROXY_SRT_DEFAULT_APP" as:"name" help:"app of an SRT stream id that names none (default: live)"`
	SRTDefaultMode     string `flag:"srt-default-mode" env:"PROXY_SRT_DEFAULT_MODE" default:"auto" as:"enum auto request publish" help:"what a short SRT stream id such as live/cam does: request or publish; auto is request, as at SRS"`

	Node          string   `flag:"node" env:"PROXY_NODE" as:"name" help:"unique name of this peer, saved in -data-dir (default: host name)"`
	Advertise     string   `flag:"advertise" env:"PROXY_ADVERTISE" as:"host" help:"address at which others reach this peer (default: the IP of -cluster, else the one that routes to the other peers)"`
	RTCCandidates []string `flag:"rtc-candidate" env:"PROXY_RTC_CANDIDATE" as:"candidates" help:"comma-separated host[:port] at which WebRTC clients reach -rtc (default: -advertise, else the address the client used and this host's addresses)"`
	WHIPTerminate bool     `flag:"whip-terminate" env:"PROXY_WHIP_TERMINATE" default:"false" help:"end the WebRTC of encoders at this peer, so that they outlive their origin; their UDP must then reach the peer that answered them"`
	DataDir       string   `flag:"data-dir" env:"PROXY_DATA_DIR" help:"directory for the peer's identity, keys and Raft log (default: ./srsx-data if it exists, else one for this -node in ~/.local/state/srsx)"`

	OriginAllow inet.Networks `flag:"origin-allow" env:"PROXY_ORIGIN_ALLOW" default:"127.0.0.0/8,::1,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,fc00::/7" as:"networks" reload:"true" help:"networks allowed for the addresses of origins that register or are in the shared configuration; if you set it, its hosts may also register without a token"`
	HookAllow   inet.Networks `flag:"hook-allow" env:"PROXY_HOOK_ALLOW" as:"networks" reload:"true" help:"networks allowed for the hooks of the shared configuration (default: all but link-local and multicast)"`
	Trusted     inet.Networks `flag:"trusted" env:"PROXY_TRUSTED" as:"proxies" help:"networks trusted to send PROXY protocol, X-Forwarded-For and F3 headers, or none (default: none, but this host at -system-api and at the listeners in -trusted-at)"`
	SystemAllow inet.Networks `flag:"system-allow" env:"PROXY_SYSTEM_ALLOW" as:"networks" reload:"true" help:"networks that may use the system API, besides this host (default: all)"`

	TrustedAt []string `flag:"trusted-at" env:"PROXY_TRUSTED_AT" as:"tcp-flags" help:"which of the listeners rtmp, http, api and rtsp believe -trusted (default: all)"`
	IPv4Only  []string `flag:"ipv4-only" env:"PROXY_IPV4_ONLY" as:"url-flags" help:"listeners that open no IPv6 port: any of rtmp, http, api, srt and rtsp"`

	ChannelAllow Reach    `flag:"channel-allow" env:"PROXY_CHANNEL_ALLOW" default:"public" as:"reach" reload:"true" help:"networks allowed for the inputs and outputs of shared channels; public: the internet, without this host; none: no network"`
	ChannelDirs  []string `flag:"channel-dirs" env:"PROXY_CHANNEL_DIRS" as:"files" reload:"true" help:"folders whose files shared channels may play (default: none)"`

	Token         string `flag:"token" env:"PROXY_TOKEN" as:"secret" reload:"true" help:"bearer token of the system API"`
	RegisterToken string `flag:"register-token" env:"PROXY_REGISTER_TOKEN" as:"path-secret" reload:"true" help:"token that origins must put in the registration path"`
	OriginAPIAuth string `flag:"origin-api-auth" env:"PROXY_ORIGIN_API_AUTH" as:"secret" reload:"true" help:"user:password or bearer=TOKEN for the origins' HTTP API; also admits callers of SRS's API at -api"`
	APINeedsLogin bool   `flag:"api-needs-login" env:"PROXY_API_NEEDS_LOGIN" default:"true" reload:"true" help:"callers of SRS's API on this host need a login too; false is safe only if nothing on this host passes requests on to -api"`

	RegisterAuthEnabled bool   `env:"PROXY_HTTP_API_AUTH_ENABLED" reload:"true" help:"on: registration needs a token, as at the proxy of SRS 8"`
	RegisterAuthType    string `env:"PROXY_HTTP_API_AUTH_TYPE" reload:"true" help:"type of that token; must be bearer"`
	RegisterAuthToken   string `env:"PROXY_HTTP_API_AUTH_TOKEN" as:"srs-secret" reload:"true" help:"that token; origins send it as a bearer token or in the registration path"`

	HooksOnPublish   []string `env:"PROXY_HOOKS_ON_PUBLISH" as:"hook-urls" reload:"true" help:"URLs, with spaces between them, that must admit each publisher, as at the proxy of SRS 8"`
	HooksOnPlay      []string `env:"PROXY_HOOKS_ON_PLAY" as:"hook-urls" reload:"true" help:"URLs that must admit each viewer"`
	HooksOnUnpublish []string `env:"PROXY_HOOKS_ON_UNPUBLISH" as:"hook-urls" reload:"true" help:"URLs that hear of each publisher's end"`
	HooksOnStop      []string `env:"PROXY_HOOKS_ON_STOP" as:"hook-urls" reload:"true" help:"URLs that hear of each viewer's end"`

	ServeAlone     bool          `flag:"serve-alone" env:"PROXY_SERVE_ALONE" default:"false" help:"without a majority, or without Redis, still serve this peer's encoders and their viewers; for two hosts; set it on all peers"`
	ReadyGrace     time.Duration `flag:"ready-grace" env:"PROXY_READY_GRACE" default:"15s" help:"time without a majority, or without Redis, before /readyz fails; 0: never"`
	PrivateOrigins bool          `flag:"private-origins" env:"PROXY_PRIVATE_ORIGINS" default:"false" reload:"true" help:"say that a firewall of your own lets only the peers reach the origins, which srsx doctor cannot test"`

	OriginTTL      time.Duration `flag:"origin-ttl" env:"PROXY_ORIGIN_SERVER_TTL" default:"30s" as:"timeout" help:"time without a heartbeat before an origin is probed; it is down if the probe fails"`
	PlaceTimeout   time.Duration `flag:"place-timeout" env:"PROXY_PLACE_TIMEOUT" default:"5s" as:"timeout" help:"how long a stream waits for an origin, when it is new or has lost its own"`
	SourceTimeout  time.Duration `flag:"source-timeout" env:"PROXY_SOURCE_TIMEOUT" default:"10s" as:"timeout" help:"the least time that a player waits for its origin, which may first start a source on demand; not for SRT"`
	PublisherGrace time.Duration `flag:"publisher-grace" env:"PROXY_PUBLISHER_GRACE" default:"5s" help:"how long players wait for an encoder that has lost its connection; 0: not at all"`
	ShowBreak      time.Duration `flag:"show-break" env:"PROXY_SHOW_BREAK" default:"0s" reload:"true" help:"how long a guarded show waits for its encoder to return with the same credentials, so that guests stay in"`
	RelayTick      time.Duration `flag:"relay-tick" env:"PROXY_RELAY_TICK" default:"5ms" help:"how long the relay batches media; 0: lowest latency, 20ms: least CPU"`
	SlowStart      time.Duration `flag:"slow-start" env:"PROXY_SLOW_START" default:"30s" reload:"true" help:"time over which an origin that came up grows to its full share of new streams"`
	DrainDelay     time.Duration `env:"PROXY_DRAIN_DELAY" default:"5s" help:"time after SIGTERM or srsx leave in which /readyz fails but clients are still accepted, so that load balancers notice; counts towards the grace period"`
	GraceQuit      time.Duration `env:"PROXY_GRACE_QUIT_TIMEOUT" default:"20s" help:"grace period for open sessions after SIGTERM"`
	ForceQuit      time.Duration `env:"PROXY_FORCE_QUIT_TIMEOUT" default:"30s" help:"time after SIGTERM at which the process exits, even with open sessions"`

	OriginMaxConnections int           `flag:"origin-max-connections" env:"PROXY_ORIGIN_MAX_CONNECTIONS" default:"0" as:"range 0 100000000" reload:"true" help:"max_connections of the origins; clients beyond it are refused; 0: no limit, but SRS counts as full at 1000 until it is seen with more"`
	OriginMaxMbps        int           `flag:"origin-max-mbps" env:"PROXY_ORIGIN_MAX_MBPS" default:"0" as:"range 0 100000000" reload:"true" help:"Mbit/s that an origin can carry, in and out together; clients beyond it are refused; 0: unknown"`
	RebalanceInterval    time.Duration `flag:"rebalance-interval" env:"PROXY_REBALANCE_INTERVAL" default:"0s" reload:"true" help:"how often the leader evens out the origins by itself, such as 1m; 0: never"`

	PlayerList  inet.Networks `flag:"player-list" env:"PROXY_PLAYER_LIST" as:"networks" help:"networks to which the player page lists the live streams, besides this host; 0.0.0.0/0,::/0: all"`
	ViewerParam string        `flag:"viewer-param" env:"PROXY_VIEWER_PARAM" help:"parameter of a client's address that has its id for the log and the hooks, such as uid; sha256:NAME: only its digest"`

	HealthSeries []string `flag:"health-series" env:"PROXY_HEALTH_SERIES" reload:"true" help:"comma-separated patterns, such as live/main*, of the streams that get metrics of their own"`

	Static      string     `flag:"static" env:"PROXY_STATIC_FILES" help:"directory served by -http (default: built-in player page)"`
	OriginPages bool       `flag:"origin-pages" env:"PROXY_ORIGIN_PAGES" default:"false" help:"pass requests that are no stream to SRS or MediaMTX: their players, thumbnails and other files"`
	StrictCORS  bool       `flag:"strict-cors" env:"PROXY_STRICT_CORS" default:"false" help:"let pages of other sites play or publish only if the origin's CORS headers allow it"`
	HideClients bool       `flag:"hide-clients" env:"PROXY_HIDE_CLIENTS" default:"false" help:"send origins no client address by HTTP, so that SRS's own rules can admit only the peers"`
	LogLevel    slog.Level `flag:"log-level" env:"PROXY_LOG_LEVEL" default:"info" reload:"true" help:"debug, info, warn or error"`
	Dev         bool       `flag:"dev" help:"run a small origin in this process, with a test clip at live/demo"`
	Check       bool       `flag:"check" help:"validate the configuration and exit"`

	BackendEnabled bool   `env:"PROXY_DEFAULT_BACKEND_ENABLED" reload:"true" help:"on: add the default backend, a static origin"`
	BackendIP      string `env:"PROXY_DEFAULT_BACKEND_IP" as:"address" reload:"true" help:"address of the default backend (default: 127.0.0.1)"`
	BackendRTMP    string `env:"PROXY_DEFAULT_BACKEND_RTMP" as:"address" reload:"true" help:"its RTMP endpoint, as in a heartbeat (default: 1935)"`
	BackendHTTP    string `env:"PROXY_DEFAULT_BACKEND_HTTP" as:"address" reload:"true" help:"its HTTP endpoint, or off (default: 8080, unless RTMP is set)"`
	BackendAPI     string `env:"PROXY_DEFAULT_BACKEND_API" as:"address" reload:"true" help:"its API endpoint, or off (default: 1985, unless RTMP is set)"`
	BackendRTC     string `env:"PROXY_DEFAULT_BACKEND_RTC" as:"address" reload:"true" help:"its WebRTC endpoint, or off (default: 8000, unless RTMP is set)"`
	BackendSRT     string `env:"PROXY_DEFAULT_BACKEND_SRT" as:"address" reload:"true" help:"its SRT endpoint, or off (default: 10080, unless RTMP is set)"`

	Role          proxy.PeerRole `flag:"role" env:"PROXY_ROLE" default:"proxy" as:"enum proxy edge both" help:"proxy: relay each client; edge: pull each stream once from -upstream for all viewers; both: pull it once from its origin"`
	Upstream      []string       `flag:"upstream" env:"PROXY_UPSTREAM" as:"hosts" help:"comma-separated peers to pull from; tls://HOST encrypts the link, and HOST?http=443&api=8443 names other ports"`
	UpstreamToken string         `flag:"upstream-token" env:"PROXY_UPSTREAM_TOKEN" as:"secret" help:"token with the role edge at -upstream, whose rules, keys and hooks then decide on this edge's clients"`
	UpstreamCA    string         `flag:"upstream-ca" env:"PROXY_UPSTREAM_CA" reload:"true" help:"CA certificates (PEM) to trust for a tls:// upstream, and for origins with tls: true (default: the system's)"`
	UpstreamQuery string         `flag:"upstream-query" env:"PROXY_UPSTREAM_QUERY" as:"secret" help:"query that an edge or a channel sends upstream in place of any viewer's, such as token=abc"`
	EdgeCache     int64          `flag:"edge-cache" env:"PROXY_EDGE_CACHE" as:"size" help:"size of the HLS cache, such as 1GB; off: every request reaches the origin (default: 256MB, off for role proxy)"`
	EdgeCacheDir  string         `flag:"edge-cache-dir" env:"PROXY_EDGE_CACHE_DIR" help:"directory for cached HLS segments (default: memory)"`
	EdgeMerge     time.Duration  `flag:"edge-merge" env:"PROXY_EDGE_MERGE" default:"63ms" help:"how long an edge batches media for viewers; 0: lowest latency, 350ms: least CPU"`

	PublicHost  string   `flag:"public-host" env:"PROXY_PUBLIC_HOST" as:"host" help:"name or address at which viewers reach this peer; only an edge that has one is sent viewers"`
	PublicPorts []string `flag:"public-ports" env:"PROXY_PUBLIC_PORTS" help:"ports at -public-host that differ from the listeners', such as http=443+tls,rtmp=1935"`
	Redirect    bool     `flag:"redirect" env:"PROXY_REDIRECT" default:"false" help:"send HTTP-FLV, HTTP-TS, HLS and WHEP viewers to the best edge"`
	Region      string   `flag:"region" env:"PROXY_REGION" as:"name" help:"region of this edge, from the section regions"`
	GeoIP       string   `flag:"geoip" env:"PROXY_GEOIP" reload:"true" help:"MaxMind file (.mmdb) that tells a viewer's country, for the section regions"`
	EdgeMaxMbps int      `flag:"edge-max-mbps" env:"PROXY_EDGE_MAX_MBPS" default:"0" as:"range 0 100000000" reload:"true" help:"Mbit/s to viewers at which this edge is sent no more of them; 0: no limit"`

	RedisHost      string `flag:"redis-host" env:"PROXY_REDIS_HOST" default:"127.0.0.1" as:"host" help:"Redis host or host:port, for -lb redis"`
	RedisPort      int    `flag:"redis-port" env:"PROXY_REDIS_PORT" default:"6379" as:"range 1 65535" help:"Redis port"`
	RedisPassword  string `flag:"redis-password" env:"PROXY_REDIS_PASSWORD" as:"secret" help:"Redis password"`
	RedisDB        int    `flag:"redis-db" env:"PROXY_REDIS_DB" default:"0" as:"range 0 1048576" help:"Redis database"`
	RedisKeyPrefix string `flag:"redis-key-prefix" env:"PROXY_REDIS_KEY_PREFIX" help:"put before all Redis keys, with a colon, so that several fleets can share a database"`
	RedisURL       string `flag:"redis-url" env:"PROXY_REDIS_URL" as:"secret" help:"replaces the other Redis settings: redis://[user:password@]host:port[/db], rediss:// for TLS, ?master=NAME for Sentinel, ?cluster=true for Redis Cluster"`

	Certs     []string `flag:"cert" env:"PROXY_CERT" as:"files" help:"certificate chains (PEM) for clients, chosen by SNI; adds TLS to the ports of -rtmp, -http, -api, -rtsp and -system-api"`
	CertKeys  []string `flag:"cert-key" env:"PROXY_CERT_KEY" as:"files" help:"keys (PEM) for -cert, in the same order (default: in the same files)"`
	TLSOnly   []string `flag:"tls-only" env:"PROXY_TLS_ONLY" as:"tcp-flags system-api" help:"listeners that refuse clients without TLS: any of rtmp, http, api, rtsp and system-api"`
	HTTP2     bool     `flag:"http2" env:"PROXY_HTTP2" default:"false" help:"offer HTTP/2 to TLS clients of -http, so that a page can have more than six players; costs more CPU time"`
	ACME      []string `flag:"acme" env:"PROXY_ACME" as:"domains" help:"domains to get certificates for by ACME; the CA must reach -http at port 80, or a TLS listener at 443"`
	ACMEURL   string   `flag:"acme-url" env:"PROXY_ACME_URL" as:"https" help:"ACME directory URL of the CA (default: Let's Encrypt)"`
	ACMEEmail string   `flag:"acme-email" env:"PROXY_ACME_EMAIL" help:"contact address for the CA"`
	ACMEDir   string   `flag:"acme-dir" env:"PROXY_ACME_DIR" help:"directory for ACME data; peers with the same domains must share it (default: acme in -data-dir)"`

	// More than 7 voters would make commits slower and no safer.
	BootstrapExpect int      `flag:"bootstrap-expect" env:"PROXY_BOOTSTRAP_EXPECT" default:"0" as:"range 0 7" help:"bootstrap the cluster once this many peers have met; 1: alone"`
	Join            []string `flag:"join" env:"PROXY_JOIN" as:"seeds" help:"gossip addresses of peers; at least one must answer; their hosts need no -encrypt to take part"`
	RetryJoin       []string `flag:"retry-join" env:"PROXY_RETRY_JOIN" as:"seeds" help:"gossip addresses of peers, retried forever; their hosts need no -encrypt to take part"`
	RequireConfig   bool     `flag:"require-config" env:"PROXY_REQUIRE_CONFIG" default:"false" reload:"true" help:"refuse clients while the cluster has no shared configuration"`
	NonVoter        bool     `flag:"non-voter" env:"PROXY_NON_VOTER" default:"false" help:"run as a replica that never votes"`
	ClusterName     string   `flag:"cluster-name" env:"PROXY_CLUSTER_NAME" default:"srsx" help:"name of the cluster; peers of other clusters are ignored"`
	Encrypt         string   `flag:"encrypt" env:"PROXY_ENCRYPT" as:"key" help:"cluster key from srsx keygen; encrypts the traffic between peers"`
	RaftMultiplier  int      `flag:"raft-multiplier" env:"PROXY_RAFT_MULTIPLIER" default:"1" as:"range 1 10" help:"multiplies the election timeouts, for slow or distant hosts"`
	TLSCA           string   `flag:"tls-ca" env:"PROXY_TLS_CA" help:"CA (PEM) for mutual TLS on the cluster port; gossip still needs -encrypt"`
	TLSCert         string   `flag:"tls-cert" env:"PROXY_TLS_CERT" help:"certificate (PEM) for other peers, from srsx tls cert create; for HTTPS and RTMPS, use -cert"`
	TLSKey          string   `flag:"tls-key" env:"PROXY_TLS_KEY" help:"key (PEM) for -tls-cert"`

	Sections

	// Derived during validation.
	StaticOrigins  []lb.Registration
	UpstreamRoots  *x509.CertPool // nil: those of the system
	ClientAccess   access.Config
	RedisServer    redislog.Server
	tokens         []admin.Token
	definitions    []control.Definition
	added          []control.Definition // see addedchannels.go
	channelStreams access.Channels
	regions        locate.Regions
	countries      *maxminddb.Reader // nil without -geoip

	// Variables that other programs define.
	Inherited      string // see handover.EnvInherited
	NotifySocket   string // see sd_notify(3)
	StateDirectory string // see systemd.exec(5)

	HasContent bool     // its file has more than comments
	Warnings   []string // about input that has no effect, each with its FILE:LINE

	values  map[string]given // by Setting.name; includes secrets
	places  places
	digests map[string]string // of the file's sections
	shared  *Shared           // nil: none; see With
}

// Clustered reports whether the peer runs Raft.
func (c *Config) Clustered() bool {
	return c.LB == "raft" || len(c.Join)+len(c.RetryJoin) > 0 || c.BootstrapExpect > 0
}

// Policy returns the placement policy.
func (c *Config) Policy() fsm.Policy {
	p := fsm.Policy{SlowStart: c.SlowStart, Limits: c.originLimits(), RebalanceInterval: c.RebalanceInterval}
	for _, r := range c.Rules {
		p.Rules = append(p.Rules, fsm.Rule(r))
	}
	return p
}

// Candidates returns the configured addresses of -rtc. If there are none, the WebRTC server derives
// them from each request.
func (c *Config) Candidates() []string {
	if len(c.RTCCandidates) > 0 || c.Advertise == "" {
		return c.RTCCandidates
	}

	candidates := []string{c.Advertise}
	if c.PublicHost != "" && c.PublicHost != c.Advertise {
		candidates = []string{c.PublicHost, c.Advertise}
	}

	if bound, ok := hostnet.Bound(c.RTC); ok {
		return append(candidates, bound.String())
	}

	return candidates
}

// CacheSize returns the size of the HLS cache in bytes, or 0 for no cache.
func (c *Config) CacheSize() int64 {
	const edgeDefault = 256 << 20 // bytes
	if c.EdgeCache == 0 && c.Role.Pulls() {
		return edgeDefault
	}
	return max(c.EdgeCache, 0)
}

// IsEdgeWithToken reports whether upstream decides on this peer's clients.
func (c *Config) IsEdgeWithToken() bool { return c.Role.IsEdge() && c.UpstreamToken != "" }

// Access returns the access rules of the system API for a peer with these host names.
func (c *Config) Access(hosts ...string) admin.Access {
	return admin.Access{
		Token:         c.Token,
		RegisterToken: c.RegisterToken,
		Tokens:        c.tokens,
		From:          c.SystemAllow,
		Trusted:       c.TrustedBy("system-api"),
		APITrusted:    c.TrustedBy("api"),
		Hosts:         hosts,
		Origins:       c.originAuth(),

		SRSNeedsLogin:      c.APINeedsLogin,
		ClosedRegistration: c.IsEdgeWithToken(), // a host that registered would get pulls and publishers
	}
}

// HasTLS reports whether clients can use TLS.
func (c *Config) HasTLS() bool { return len(c.Certs)+len(c.ACME) > 0 }

// CertificateFiles returns the certificates shown to clients.
func (c *Config) CertificateFiles() []certs.File {
	files := make([]certs.File, len(c.Certs))
	for i, cert := range c.Certs {
		files[i] = certs.File{Cert: cert, Key: cert, Read: pki.ReadKeyPair}
		if len(c.CertKeys) > 0 {
			files[i].Key = c.CertKeys[i]
		}
	}
	return files
}

// ClusterCertificates returns the files for mutual TLS on the cluster port.
func (c *Config) ClusterCertificates() clusterport.CertificateFiles {
	return clusterport.CertificateFiles{CA: c.TLSCA, Cert: c.TLSCert, Key: c.TLSKey}
}

// HostNeeds returns the host resources that this configuration requires.
func (c *Config) HostNeeds() doctor.Needs {
	needs := doctor.Needs{Files: 2 * uint64(max(cmp.Or(c.Limits.Connections, defaultMaxConnections), 0))} // client and upstream
	if c.SRT != "" || c.RTC != "" {
		needs.Buffer = datagram.SocketBuffer
	}
	return needs
}

// Listeners returns the first address of each listener for clients, by flag. Empty means off.
func (c *Config) Listeners() map[string]string {
	first := map[string]string{"system-api": c.SystemAPI}
	for _, p := range lb.AnyTrait.Protocols() {
		first[p.String()] = c.AddressesOf(p).First()
	}

	return first
}

// AddressesOf returns the setting of a protocol's listener.
func (c *Config) AddressesOf(p lb.Protocol) Addresses {
	return [lb.ProtocolCount]Addresses{
		lb.RTMP: c.RTMP, lb.HTTP: c.HTTP, lb.API: c.API, lb.SRT: strings.Fields(c.SRT), lb.RTC: strings.Fields(c.RTC), lb.RTSP: c.RTSP,
	}[p]
}

// Redacted returns the configuration as JSON, without secrets. started is as for [Config.EffectiveSettings].
func (c *Config) Redacted(started *Config) []byte {
	values := make(map[string]string)
	for _, s := range Settings[Config]() {
		value := c.inForce(s, started).values[s.name()].text
		if s.Secret && value != "" && !strings.HasPrefix(value, "@") {
			value = "(set)"
		}
		values[s.name()] = value
	}
	// Sections are listed one by one, because a new section may contain secrets.
	text, err := json.MarshalIndent(map[string]any{
		"settings": values, "vhosts": c.VHosts, "rules": c.Rules,
		"origins": c.Origins, "limits": c.Limits, "regions": c.Regions,
	}, "", "  ")
	if err != nil {
		return []byte(err.Error())
	}
	return text
}

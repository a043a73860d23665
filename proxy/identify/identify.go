package identify

import (
	"fmt"
	"net"
	"net/url"
	"path"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
)

const (
	maxStreamName = 512  // bytes of app/name: far above real use, small enough to replicate a million times
	maxIdentify   = 8192 // bytes of a whole URL, as for a line of HTTP
	defaultApp    = "live"
	instanceApp   = "_definst_" // Flash Media Server's name of an application's only instance
)

// Target is a client's request in canonical form.
type Target struct {
	Stream lb.Stream
	// Host is the host that the client used, without port or brackets. It may be empty.
	Host string
	// Query holds the raw parameters, without the question mark. For RTMP, those of the name come
	// before those of the tcUrl. It may hold secrets, so never log it.
	Query string
	// Ext is the media extension of an HTTP path, such as ".flv", in lower case. It may be empty.
	Ext string
	// Aliases are other streams that an origin may read the request as. They are rare.
	Aliases []lb.Stream
}

// VHosts is the set of configured virtual hosts. Any other host belongs to the default vhost, as in
// SRS. The zero value is empty.
type VHosts struct {
	byHost map[string]string // canonical host to the configured spelling
}

// NewVHosts builds the set from the configured names.
func NewVHosts(names ...string) (VHosts, error) {
	v := VHosts{byHost: make(map[string]string, len(names))}
	for _, name := range names {
		if name == "" || strings.ContainsAny(name, "/?#%@ ") || hasControl(name) {
			return VHosts{}, fmt.Errorf("vhost %q: not a host name", name)
		}
		if name != lb.DefaultVHost {
			v.byHost[canonicalHost(name)] = name
		}
	}
	return v, nil
}

// Of returns the vhost that a host, with or without port, belongs to.
func (v VHosts) Of(host string) string {
	if name, ok := v.byHost[canonicalHost(host)]; ok {
		return name
	}
	return lb.DefaultVHost
}

// IdentifyRTMP finds the stream from the tcUrl of connect and the name of publish or play. app is
// used only if tcURL has none. Errors wrap [proxy.ErrStreamName].
//
// Like SRS, it joins tcURL and name and splits them at the last slash. Parameters may follow the
// app or the name. The vhost comes from ?vhost=, ?domain=, app...vhost...V or the host. A prefix
// such as mp4: and an extension stay part of the name.
func (v VHosts) IdentifyRTMP(tcURL, app, name string) (Target, error) {
	t, err := v.identifyRTMP(tcURL, app, name)
	if err == nil {
		v.AddURLAlias(&t, tcURL, name)
		t.addAppAlias(app, name)
	}
	return t, err
}

func (v VHosts) identifyRTMP(tcURL, app, name string) (Target, error) {
	if len(tcURL)+len(app)+len(name) > maxIdentify {
		return Target{}, fmt.Errorf("%w: longer than %d bytes", proxy.ErrStreamName, maxIdentify)
	}
	host, rest := splitTcURL(tcURL)
	if strings.Trim(rest, "/") == "" {
		rest = app
	}
	rest = strings.ReplaceAll(rest, "...vhost...", "?vhost=")
	appPath, appQuery := splitQuery(rest)
	namePath, nameQuery := splitQuery(name)
	if strings.Trim(namePath, "/ ") == "" {
		// The tcUrl may be a whole URL: rtmp://host/app?k=v/name.
		query, last, found := cutLast(appQuery, "/")
		if !found {
			return Target{}, fmt.Errorf("%w: no name after the app", proxy.ErrStreamName)
		}
		appQuery, namePath = query, last
	}
	// Any other slash after the app's parameters is part of a value.
	query := joinQuery(nameQuery, strings.TrimRight(appQuery, "/"))
	app, name, err := splitStream(unescape(appPath) + "/" + unescape(namePath))
	if err != nil {
		return Target{}, err
	}
	if app == "" {
		app = defaultApp
	}
	return v.target(host, query, app, name, "")
}

// IdentifyHTTP finds the stream from the Host header and a URL such as /app/name.flv. An unknown
// extension stays part of the name. Errors wrap [proxy.ErrStreamName].
func (v VHosts) IdentifyHTTP(host string, u *url.URL) (Target, error) {
	if len(host)+len(u.Path)+len(u.RawQuery) > maxIdentify {
		return Target{}, fmt.Errorf("%w: longer than %d bytes", proxy.ErrStreamName, maxIdentify)
	}
	plain := strings.ReplaceAll(u.Path, " ", "")
	ext := strings.ToLower(path.Ext(plain))
	if !isMediaExt(ext) {
		ext = ""
	}
	plain = plain[:len(plain)-len(ext)]
	if ext != "" && strings.HasSuffix(plain, "/") {
		return Target{}, fmt.Errorf("%w: no name before %s", proxy.ErrStreamName, ext)
	}
	app, name, err := splitStream(plain)
	if err != nil {
		return Target{}, err
	}
	if app == "" {
		return Target{}, fmt.Errorf("%w: want /app/name", proxy.ErrStreamName)
	}
	t, err := v.target(host, u.RawQuery, app, name, ext)
	if err == nil {
		v.AddHTTPAlias(&t)
	}
	return t, err
}

// IdentifyNames finds the stream from separate parts, as in SRT's streamid or WHIP's parameters.
func (v VHosts) IdentifyNames(host, app, name, query string) (Target, error) {
	if len(host)+len(app)+len(name)+len(query) > maxIdentify {
		return Target{}, fmt.Errorf("%w: longer than %d bytes", proxy.ErrStreamName, maxIdentify)
	}
	app, name, err := splitStream(app + "/" + name)
	if err != nil {
		return Target{}, err
	}
	if app == "" {
		app = defaultApp
	}
	return v.target(host, query, app, name, "")
}

// target checks the parts and picks the vhost. The query overrides the host.
func (v VHosts) target(host, query, app, name, ext string) (Target, error) {
	if len(app)+len(name) > maxStreamName {
		return Target{}, fmt.Errorf("%w: longer than %d bytes", proxy.ErrStreamName, maxStreamName)
	}
	host = bareHost(host)
	if hasControl(host) || hasControl(query) {
		return Target{}, fmt.Errorf("%w: control byte", proxy.ErrStreamName)
	}
	vhost := queryVHost(query)
	if vhost == "" {
		vhost = host
	}
	return Target{
		Stream: lb.Stream{VHost: v.Of(vhost), App: app, Name: name},
		Host:   host,
		Query:  query,
		Ext:    ext,
	}, nil
}

// splitStream splits an unescaped path at its last slash. Like SRS, it drops empty parts, _definst_
// and spaces. app may be empty.
func splitStream(text string) (app, name string, err error) {
	text = strings.ReplaceAll(text, " ", "")
	if hasControl(text) {
		return "", "", fmt.Errorf("%w: control byte", proxy.ErrStreamName)
	}
	parts := strings.Split(text, "/")
	parts = slices.DeleteFunc(parts, func(part string) bool { return part == "" || part == instanceApp })
	if len(parts) == 0 {
		return "", "", fmt.Errorf("%w: empty", proxy.ErrStreamName)
	}
	if slices.Contains(parts, "..") || slices.Contains(parts, ".") {
		return "", "", fmt.Errorf("%w: has a . or .. segment", proxy.ErrStreamName)
	}
	last := len(parts) - 1
	return strings.Join(parts[:last], "/"), parts[last], nil
}

// splitTcURL splits rtmp://user@host:port/rest. Text without a scheme is all rest.
func splitTcURL(tcURL string) (host, rest string) {
	_, after, found := strings.Cut(tcURL, "://")
	if !found {
		return "", tcURL
	}
	end := strings.IndexAny(after, "/?#")
	if end < 0 {
		end = len(after)
	}
	host, rest = after[:end], after[end:]
	if _, behind, ok := cutLast(host, "@"); ok {
		host = behind
	}
	return host, rest
}

// splitQuery splits at the first ? or #, which SRS treats alike.
func splitQuery(text string) (before, query string) {
	if i := strings.IndexAny(text, "?#"); i >= 0 {
		return text[:i], text[i+1:]
	}
	return text, ""
}

func joinQuery(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "&" + b
}

// queryVHost returns the first vhost parameter, or else the first domain parameter. A question mark
// also separates parameters, because joined URLs have two.
func queryVHost(query string) string {
	domain := ""
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' || r == '?' || r == '#' }) {
		key, value, _ := strings.Cut(pair, "=")
		if plain, err := url.QueryUnescape(value); err == nil {
			value = plain
		}
		value = strings.TrimRight(value, "/")
		if key == "vhost" && value != "" {
			return value
		}
		if key == "domain" && domain == "" {
			domain = value
		}
	}
	return domain
}

// unescape decodes percent escapes if they are valid. RTMP allows a literal percent sign.
func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}

// bareHost removes port and brackets.
func bareHost(host string) string {
	if h, _, err := net.SplitHostPort(host); err == nil {
		return h
	}
	return strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
}

// canonicalHost normalizes a host for comparison: DNS ignores case and a final dot.
func canonicalHost(host string) string {
	return strings.ToLower(strings.TrimSuffix(bareHost(host), "."))
}

func cutLast(text, sep string) (before, after string, found bool) {
	if i := strings.LastIndex(text, sep); i >= 0 {
		return text[:i], text[i+len(sep):], true
	}
	return text, "", false
}

func hasControl(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return r < 0x20 || r == 0x7f })
}

// isMediaExt reports whether ext, in lower case, names live media, a playlist or a key.
func isMediaExt(ext string) bool {
	switch ext {
	case ".flv", ".ts", ".mp3", ".aac", ".m3u8", ".m4s", ".mp4", ".m4a", ".m4v", ".key", ".mpd", ".vtt":
		return true
	default:
		return false
	}
}

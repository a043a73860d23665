package rtsp

import (
	"net/http"
	"regexp"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/identify"
	"srsx/proxy/transport/hop"
)

// addressPattern finds the login, the host, the path and the query of a URL.
var addressPattern = regexp.MustCompile(`^(?i:rtsp[stu]?)://(?:([^/?#]*)@)?((?:[\w.-]+|\[[\w:.%]+\])(?::\d*)?)(/[^?#]*)(?:\?([^#]*))?$`)

// identity is what DESCRIBE or ANNOUNCE says about a client. It holds no stream key that this peer knows.
type identity struct {
	request proxy.Request // for the gate
	pull    edge.Request  // for a [Source]
	address string        // for origins, without a scheme; made of the parts that the gate gets
	login   string        // USER:PASSWORD, for an origin that asks; may be empty
}

// RequestOf returns the request of a player with a URL. Of config it needs only VHosts and Keys.
func RequestOf(config Config, url string) (proxy.Request, error) {
	id, err := identifyClient(&config, url, nil)
	return id.request, err
}

func identifyClient(config *Config, url string, header http.Header) (id identity, err error) {
	parts := addressPattern.FindStringSubmatch(url)
	if parts == nil {
		return id, errAddress
	}

	login := identify.Unescape(parts[1])
	if user, password, ok := (&http.Request{Header: header}).BasicAuth(); ok {
		login = user + ":" + password
	}

	keys := config.Keys
	host := parts[2]
	query := strings.ReplaceAll(keys.Remove(parts[4]), " ", "%20")

	target, err := config.VHosts.Identify(identify.Parts{Host: host, Path: keys.Remove(parts[3]), Query: query})
	if err != nil {
		return id, err
	}

	id.address = config.VHosts.OriginAuthority(host, query) + "/" + identify.PathOf(target.Upstream)
	if parameters := config.VHosts.OriginQuery(query); parameters != "" {
		id.address += "?" + parameters
	}

	hops := header.Get(hop.Header)
	id.pull = edge.Request{Stream: target.Stream, Upstream: target.Upstream, Query: query, Hops: hops}

	id.request = target.Request()
	id.request.Protocol = lb.RTSP
	id.request.Kind = proxy.KindRTSP
	id.request.KeyID = keys.Show(parts[4], login, parts[3]).ID
	id.request.UserAgent = proxy.NewUserAgent(header.Get("User-Agent"))
	id.request.FromPeer = hops != ""
	_, id.request.Pass = hop.CutPass(hops)

	_, password, _ := strings.Cut(login, ":")
	hasKey := keys.Remove(login) != login || keys.Remove("key="+password) != "key="+password // the second finds a cut one
	if login != "" && !hasKey {
		id.login = login
		id.request.Login = login
		id.request.Authorization = header.Get("Authorization")
		id.request.Bearer = password // it may be the key of a rule
	}

	return id, hop.Check(hops, config.NodeID)
}

package admin

import (
	"net/http"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/inet/urltext"
)

// SignRequest is the body of POST /api/v1/sign.
type SignRequest struct {
	Stream  string `json:"stream"`
	For     string `json:"for"` // a duration, or days such as 7d
	Publish bool   `json:"publish"`
	Host    string `json:"host"` // for the addresses; optional
}

// Signed is the response.
type Signed struct {
	Stream    string    `json:"stream"`
	Expires   time.Time `json:"expires"`
	Query     string    `json:"query"`
	Addresses []Address `json:"addresses"`
}

// Signer answers a request, whose stream and duration have been parsed. called is the host at which
// the request arrived.
type Signer func(r SignRequest, stream lb.Stream, until time.Time, called string) (Signed, error)

// serve answers POST /api/v1/sign.
func (sign Signer) serve(r *http.Request) (object, error) {
	request := SignRequest{For: "1h"}
	if err := jsonapi.Decode(r, &request); err != nil {
		return nil, err
	}
	stream, err := lb.ParseStream(request.Stream)
	if err != nil {
		return nil, jsonapi.BadField("stream", "is not app/name or vhost/app/name")
	}
	valid, ok := parseValidity(request.For)
	if !ok {
		return nil, jsonapi.BadField("for", "is not a duration of at least a second, such as 90s or 48h")
	}
	err = checkHostField(request.Host)
	if err != nil {
		return nil, err
	}
	jsonapi.AuditDetail(r, "stream", stream.Short())
	jsonapi.AuditDetail(r, "publish", request.Publish)
	jsonapi.AuditDetail(r, "for", request.For)
	signed, err := sign(request, stream, time.Now().Add(valid).Round(time.Second), urltext.BareHost(r.Host))
	return jsonapi.WithData(signed), err
}

func checkHostField(host string) error {
	if strings.Contains(host, "/") || urltext.BareHost(host) != host {
		return jsonapi.BadField("host", "is not a name or an IP address without scheme and port")
	}
	return nil
}

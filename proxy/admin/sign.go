package admin

import (
	"net/http"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/inet/urltext"
)

// SignRequest is the body of POST /api/v1/sign.
type SignRequest struct {
	Stream  string `json:"stream"`  // app/name or vhost/app/name
	For     string `json:"for"`     // how long it is valid, such as 90s, 48h or 7d; default: 1h
	Publish bool   `json:"publish"` // sign for a publisher; else for players
	Host    string `json:"host"`    // the host in the addresses, without a port; default: the peer's
}

// Signed is the response.
type Signed struct {
	Stream    string           `json:"stream"`    // [vhost/]app/name
	Expires   time.Time        `json:"expires"`   // when the signature stops admitting clients
	Query     string           `json:"query"`     // the parameters to add to any address of the stream
	Addresses []client.Address `json:"addresses"` // complete addresses with the Query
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

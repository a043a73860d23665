package live

import (
	"context"
	"net/http"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/advice"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/http1"
)

// errNoFLV replaces MediaMTX's permanent redirect to a page, which a browser would keep after a move.
var errNoFLV = proxy.Refusal{
	Status: http.StatusNotFound, Reason: "this kind of origin has no HTTP-FLV; play HLS, or use a peer with -role edge or both",
}

// wanted is a stream in one format. A request that is repeated has no ext.
type wanted struct {
	adviser *advice.Adviser // may be nil
	stream  lb.Stream
	ext     string
}

func (b wanted) format() kind.Format {
	return map[string]kind.Format{".flv": kind.FLV, ".ts": kind.TS}[b.ext]
}

// request asks the session's origin for the body. If the origin has the stream but no HTTP-TS, it changes
// request to FLV; see [wanted.isRemuxed]. If it lacks the format, the refusal names the missing setting.
func (b wanted) request(ctx context.Context, client *http1.Client, session proxy.Session, request *http1.OriginRequest) (*http1.Response, error) {
	response, err := client.Stream(ctx, session, request)
	if err != nil || b.format() == "" {
		return response, err
	}

	isRedirect := response.Status == http.StatusMovedPermanently || response.Status == http.StatusFound
	if isRedirect && b.format() == kind.FLV && b.adviser.LacksFLV(ctx, session.Origin()) {
		response.Close()
		return nil, errNoFLV
	}

	lacksTS := response.Status == http.StatusNotFound && b.format() == kind.TS
	if lacksTS && b.adviser.HasFLVForTS(ctx, session.Origin(), b.stream) && request.ChangeExtension(".ts", ".flv") {
		response.Close()
		response, err = client.Stream(ctx, session, request)
	}

	if err == nil && b.isRemuxed(request) {
		err = relabel(response)
	}

	switch {
	case err != nil:
	case response.Status == http.StatusOK:
		b.adviser.Served(session.Origin(), b.stream, b.format())
	case response.Status == http.StatusNotFound:
		if reason := b.adviser.Refused(ctx, session.Origin(), b.stream, b.format()); reason != "" {
			response.Close()
			return nil, proxy.Refusal{Status: http.StatusNotFound, Reason: reason}
		}
	}
	return response, err
}

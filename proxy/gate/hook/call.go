package hook

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"srsx/proxy"
	"srsx/proxy/origin/srs"
)

// call is the body of a callback, in SRS's format.
type call struct {
	ServerID  string `json:"server_id"`
	ServiceID string `json:"service_id"` // changes with each start
	Action    string `json:"action"`
	Type      string `json:"type"`
	ClientID  string `json:"client_id"` // the session id
	IP        string `json:"ip"`
	VHost     string `json:"vhost"`
	App       string `json:"app"`
	TcURL     string `json:"tcUrl"`
	Stream    string `json:"stream"`
	Param     string `json:"param"` // with its question mark, unless the format omits it
	StreamURL string `json:"stream_url"`
	StreamID  string `json:"stream_id,omitempty"` // only in the formats of SRS
	PageURL   string `json:"pageUrl"`
	Clients   int    `json:"clients,omitempty"` // for a player, which it includes
	KeyID     string `json:"key_id,omitempty"`  // of its stream key; SRS has no such field
	Edge      string `json:"edge,omitempty"`    // the name of its edge's token; SRS has no such field

	*ending // only in on_stop and on_unpublish

	mediaMTX *mediaMTXCall // if not nil, it is sent instead
}

// ending describes a client and what it has used. SRS has none of these fields.
type ending struct {
	UserAgent proxy.UserAgent `json:"user_agent"`
	Viewer    string          `json:"viewer"`
	FromPeer  bool            `json:"from_peer"`
	BytesIn   int64           `json:"bytes_in"`
	BytesOut  int64           `json:"bytes_out"`
	Duration  float64         `json:"duration"` // seconds
}

func endingOf(r *proxy.Request, used proxy.Usage) *ending {
	return &ending{
		UserAgent: r.UserAgent, Viewer: r.Viewer, FromPeer: r.FromPeer && r.Pass == "", // its edge does not report it again
		BytesIn: used.BytesIn, BytesOut: used.BytesOut, Duration: float64(used.Duration.Milliseconds()) / 1000,
	}
}

// caller builds and sends the HTTP requests.
type caller struct {
	server, service string
	client          *http.Client
	unverified      *http.Client // for Config.AnyCertificate
	took            *prometheus.HistogramVec
	outcomes        *outcomes
}

func newCaller(server string, registerer prometheus.Registerer, checkDial func(network, address string, c syscall.RawConn) error) caller {
	const maxConns = 256 // to one hook server
	newClient := func(config *tls.Config) *http.Client {
		return &http.Client{
			Transport: &http.Transport{
				DialContext: (&net.Dialer{Control: checkDial}).DialContext, ForceAttemptHTTP2: true, TLSClientConfig: config,
				MaxConnsPerHost: maxConns, MaxIdleConnsPerHost: maxConns / 4, IdleConnTimeout: time.Minute,
			},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		}
	}

	return caller{
		server: server, service: strconv.FormatInt(time.Now().UnixNano(), 36),
		outcomes:   &outcomes{last: make(map[endpoint]outcome)},
		client:     newClient(nil),
		unverified: newClient(&tls.Config{InsecureSkipVerify: true}),
		took: promauto.With(registerer).NewHistogramVec(prometheus.HistogramOpts{
			Name: "srsx_hook_seconds", Help: "Time that hooks took to answer, by action and result.",
			Buckets: prometheus.ExponentialBuckets(0.001, 3, 8), // 1 ms to 2 s
		}, []string{"action", "result"}),
	}
}

func (h *caller) closeIdle() {
	h.client.CloseIdleConnections()
	h.unverified.CloseIdleConnections()
}

func (h *Hooks) callOf(action string, id uint64, r proxy.Request) call {
	c := call{
		Action: action, Type: srs.ClientType(r),
		ServerID: h.server, ServiceID: h.service, ClientID: strconv.FormatUint(id, 10), IP: r.Client.Addr().String(),
		VHost: r.Stream.VHost, App: r.Stream.App, Stream: r.Stream.Name, PageURL: r.Page,
		TcURL: srs.TcURL(r), StreamURL: srs.StreamURL(r.Stream), KeyID: r.KeyID,
	}
	if r.AtEdge != nil {
		c.Edge = r.AtEdge.Name
	}
	if r.Query != "" {
		c.Param = "?" + r.Query
	}

	switch format := h.config.Load().Format; format {
	case OldSRS, SRS:
		c.writeAsSRS(&r, format)
	case SRS8:
		c.writeAsSRS8(&r)
	case SRSProxy:
		c.writeAsSRSProxy(&r)
	case MediaMTX:
		c.mediaMTX = h.mediaMTXCallOf(id, &r)
	default:
	}

	return c
}

const maxResponse = 64 << 10 // bytes

// send posts one call. Errors wrap [proxy.ErrForbidden] or [proxy.ErrNoDecision], and never contain
// the URL's query.
func (h *caller) send(ctx context.Context, config *Config, to string, c call) error {
	client := h.client
	if config.AnyCertificate {
		client = h.unverified
	}
	if config.Format == SRSProxy || c.mediaMTX != nil {
		client = &http.Client{Transport: client.Transport} // it follows redirects
	}

	ctx, cancel := context.WithTimeout(ctx, config.Timeout)
	defer cancel()
	started := time.Now()
	err := config.post(ctx, client, to, c)
	result := "yes"
	switch {
	case errors.Is(err, proxy.ErrForbidden):
		result = "no"
	case err != nil:
		result = "failed"
		err = fmt.Errorf("%w: %w", proxy.ErrNoDecision, err)
	}

	h.outcomes.note(ctx, endpoint{c.Action, to}, err)
	h.took.WithLabelValues(c.Action, result).Observe(time.Since(started).Seconds())
	return err
}

func (c *Config) post(ctx context.Context, client *http.Client, to string, fields call) error {
	var content any = fields
	if fields.mediaMTX != nil {
		content = fields.mediaMTX
	}

	body, _ := json.Marshal(content) // cannot fail
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(body))
	if err != nil {
		return errors.New("hook has no valid URL") // err would reveal the query
	}
	request.Header.Set("Content-Type", "application/json")
	name := request.URL.Host + request.URL.Path
	response, err := client.Do(request)
	if err != nil {
		if urlErr, ok := errors.AsType[*url.Error](err); ok {
			err = urlErr.Err
		}
		return fmt.Errorf("call %s: %w", name, err)
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxResponse))
	if err != nil {
		return fmt.Errorf("call %s: %w", name, err)
	}

	if fields.mediaMTX != nil {
		return fields.mediaMTX.parseResponse(name, response.StatusCode, answer)
	}

	err = parseResponse(name, response.StatusCode, answer)
	if err == nil && c.Format.isOfSRS() && !isYesToSRS(answer) {
		return fmt.Errorf("%w: %s answers %.20q, which SRS does not take for a yes", proxy.ErrForbidden, name, answer)
	}

	return err
}

// parseResponse reads a response. Status 200 or 201 with 0 or {"code": 0} allows.
// Another code, or a 4xx status, denies. Anything else is no decision.
func parseResponse(name string, status int, answer []byte) error {
	if status >= http.StatusBadRequest && status < http.StatusInternalServerError {
		return fmt.Errorf("%w: %s answers %w", proxy.ErrForbidden, name, statusError(status))
	}
	if status != http.StatusOK && status != http.StatusCreated {
		return fmt.Errorf("%s answers status %d", name, status)
	}
	answer = bytes.TrimPrefix(answer, []byte("\uFEFF")) // a PHP file saved on Windows
	var body struct{ Code *int }
	if json.Unmarshal(answer, &body) != nil && json.Unmarshal(answer, &body.Code) != nil {
		return fmt.Errorf("%s answers neither a code nor an object with one", name)
	}
	switch code := body.Code; {
	case code == nil:
		return fmt.Errorf("%s answers no code", name)
	case *code != 0:
		return fmt.Errorf("%w: %s answers code %d", proxy.ErrForbidden, name, *code)
	default:
		return nil
	}
}

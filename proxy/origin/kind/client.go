package kind

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/transport/uplink"
)

// maxAnswer bounds an answer that is no list, in bytes.
const maxAnswer = 64 << 10

// Credentials are "user:password" or "bearer=TOKEN" for an origin's API, or empty. Never log them.
type Credentials string

// Token returns the bearer token, or "".
func (c Credentials) Token() string {
	token, isBearer := strings.CutPrefix(string(c), "bearer=")
	if !isBearer {
		return ""
	}
	return token
}

// Check returns an error unless the credentials have one of their forms.
func (c Credentials) Check() error {
	if c == "" || c.Token() != "" || strings.Contains(string(c), ":") {
		return nil
	}
	return errors.New("want user:password or bearer=TOKEN")
}

// Authorize sets the header Authorization (RFC 7617, RFC 6750), unless the credentials are empty.
func (c Credentials) Authorize(h http.Header) {
	switch {
	case c.Token() != "":
		h.Set("Authorization", "Bearer "+c.Token())
	case c != "":
		h.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(c)))
	}
}

// Client asks one origin. It follows no redirect, and the caller's context sets the timeout.
type Client struct {
	Origin      lb.Origin
	Credentials Credentials
	Transport   http.RoundTripper // gets the requests of [uplink.NewRequest]
	Uplink      *uplink.Dialer    // for RTMP; optional
	KeepAlive   bool
	// Decoding is a semaphore for the lists that are being decoded. Optional.
	Decoding chan struct{}
}

// Greet sends the first request to an origin's API, or else to its HTTP port.
func (c Client) Greet(ctx context.Context) (Greeting, error) {
	endpoints := slices.Concat(c.Origin.Endpoints.API, c.Origin.Endpoints.HTTP)
	if len(endpoints) == 0 {
		return Greeting{}, nil
	}
	if len(c.Origin.Endpoints.API) == 0 {
		c.Credentials = "" // they are not for a media port
	}
	response, err := c.send(ctx, http.MethodGet, endpoints[0], GreetingPath)
	if err != nil {
		return Greeting{}, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxAnswer))
	return Greeting{Header: response.Header, Body: body}, err
}

// JSON decodes the answer to a GET into v. It returns [ErrUnauthorized], [ErrUnsupported] for an answer
// of another form, or an error that may pass.
func (c Client) JSON(ctx context.Context, endpoint, path string, v any) error {
	body, err := c.open(ctx, endpoint, path)
	if err != nil {
		return err
	}
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, maxAnswer))
	if err != nil {
		return err
	}
	if json.Unmarshal(text, v) != nil {
		return ErrUnsupported
	}
	return nil
}

// Delete sends a DELETE, and fails unless the status is 200.
func (c Client) Delete(ctx context.Context, endpoint, path string) error {
	response, err := c.send(ctx, http.MethodDelete, endpoint, path)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d", response.StatusCode)
	}

	return nil
}

// open returns the body of an answer with status 200.
func (c Client) open(ctx context.Context, endpoint, path string) (io.ReadCloser, error) {
	response, err := c.send(ctx, http.MethodGet, endpoint, path)
	if err != nil {
		return nil, err
	}
	status := response.StatusCode
	if status == http.StatusOK {
		return response.Body, nil
	}
	_ = response.Body.Close()
	isPeer := strings.Contains(response.Header.Get("WWW-Authenticate"), `"srsx"`)
	switch {
	case status == http.StatusUnauthorized && !isPeer:
		return nil, ErrUnauthorized
	case status >= http.StatusInternalServerError && status != http.StatusNotImplemented:
		return nil, fmt.Errorf("status %d", status)
	default:
		return nil, ErrUnsupported
	}
}

func (c Client) send(ctx context.Context, method, endpoint, path string) (*http.Response, error) {
	request, err := uplink.NewRequest(ctx, method, endpoint, path, http.NoBody)
	if err != nil {
		return nil, err
	}
	request.Close = !c.KeepAlive
	c.Credentials.Authorize(request.Header)
	return c.Transport.RoundTrip(request)
}

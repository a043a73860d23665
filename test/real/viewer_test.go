//go:build full

package real

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/srttest"
)

// viewer plays the stream by one protocol, and records each connection.
type viewer struct {
	client

	protocol protocol
	place    place
	kind     clips.Kind
	rows     []string // of the table of promises, one for each thing that has happened to it

	connections []connection   // those that brought something
	reports     []judge.Report // one for each of them, after the show
	lastError   error
	screen      *screen     // optional
	isBehind    atomic.Bool // see followLag
}

// place tells where a viewer plays.
type place string

const (
	atProxy  place = "a proxy"
	atEdge   place = "the edge"
	atOrigin place = "the origin alone"
)

type connection struct {
	recording *judge.Recording
	cut       error // why it ended before the show did
}

func (v *viewer) String() string { return fmt.Sprintf("%s at %s", v.protocol, v.place) }

func (v *viewer) run(ctx context.Context) {
	v.keepConnected(ctx, func(ctx context.Context, from server) {
		c := connection{recording: &judge.Recording{}}
		err := v.play(ctx, from, c.recording)
		if ctx.Err() == nil {
			c.cut = cutBy(from, err)
			v.lastError = err
		}
		if len(c.recording.Bytes()) > 0 {
			v.connections = append(v.connections, c)
		}
	})
}

// play returns why the connection has ended.
func (v *viewer) play(ctx context.Context, from server, to *judge.Recording) error {
	switch v.protocol {
	case rtmp:
		return v.playRTMP(ctx, from, to)
	case flv:
		return v.playFLV(ctx, from, to)
	case ts:
		return playTS(ctx, from, to)
	case hls:
		return playHLS(ctx, from, v.kind, to)
	case srt:
		return playSRT(ctx, from, to)
	default:
		return playWHEP(ctx, from, v.kind, to)
	}
}

func (v *viewer) playRTMP(ctx context.Context, from server, to io.Writer) error {
	c, err := dialRTMP(ctx, from, v.kind)
	if err != nil {
		return err
	}
	_, name := from.appAndName()
	err = c.Play(name)
	if err != nil {
		return err
	}
	return v.recordTags(v.followLag(c.NextTag), to)
}

func (v *viewer) playFLV(ctx context.Context, from server, to io.Writer) error {
	body, err := get(ctx, "http://"+from.HTTP+"/"+from.stream()+".flv")
	if err != nil {
		return err
	}
	defer body.Close()
	reader, err := mediatest.NewFLVReader(body)
	if err != nil {
		return err
	}
	return v.recordTags(v.followLag(reader.Next), to)
}

func (v *viewer) recordTags(next func() (mediatest.Tag, error), to io.Writer) error {
	if v.kind.HEVC {
		return recordHEVC(next, v.kind, to)
	}
	for pending := mediatest.FLVHeader(); ; pending = nil {
		tag, err := next()
		if err != nil {
			return err
		}
		_, err = to.Write(mediatest.AppendTag(pending, tag))
		if err != nil {
			return err
		}
	}
}

func playTS(ctx context.Context, from server, to io.Writer) error {
	body, err := get(ctx, "http://"+from.HTTP+"/"+from.stream()+".ts")
	if err != nil {
		return err
	}
	defer body.Close()
	return copyAll(to, body)
}

func playSRT(ctx context.Context, from server, to io.Writer) error {
	conn, err := callSRT(ctx, from, srttest.Request(from.stream()))
	if err != nil {
		return err
	}
	return copyAll(to, conn)
}

// copyAll always returns an error, because a live stream has no regular end.
func copyAll(to io.Writer, from io.Reader) error {
	if _, err := io.Copy(to, from); err != nil {
		return err
	}
	return io.EOF
}

// statusError is an HTTP status other than the expected one.
type statusError int

func (e statusError) Error() string { return fmt.Sprint("status ", int(e)) }

func get(ctx context.Context, url string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return nil, err
	}
	response, err := seatOf(ctx).http.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		_ = response.Body.Close()
		return nil, statusError(response.StatusCode)
	}
	return response.Body, nil
}

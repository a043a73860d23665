package admin

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"runtime/pprof"
	"time"

	"github.com/prometheus/common/expfmt"

	"srsx/lb"
)

func (s *Server) examine(r *http.Request) (map[string]any, error) {
	return data(map[string]any{"findings": append(s.config.Examine(r.Context()), s.refusalFindings(r.Context())...)}), nil
}

// bundle writes files into an archive until one cannot be written.
type bundle struct {
	tar *tar.Writer
	now time.Time
	err error
}

func (b *bundle) add(name string, content []byte) {
	if b.err != nil {
		return
	}
	b.err = b.tar.WriteHeader(&tar.Header{Name: "srsx-debug/" + name, Mode: 0o600, Size: int64(len(content)), ModTime: b.now})
	if b.err == nil {
		_, b.err = b.tar.Write(content)
	}
}

// maxProfile bounds how long the processor may be watched.
const maxProfile = time.Minute

// debug answers with a .tar.gz of all that helps to understand this peer from afar,
// without secrets. ?seconds is how long the processor is watched (5).
func (s *Server) debug(w http.ResponseWriter, r *http.Request) {
	seconds, err := number(r.URL.Query().Get("seconds"), 5)
	if err != nil || time.Duration(seconds)*time.Second > maxProfile {
		reply(w, nil, badField("seconds", "is not a number up to 60"))
		return
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(2 * maxProfile))
	w.Header().Set("Content-Type", "application/gzip")
	zip := gzip.NewWriter(w)
	b := &bundle{tar: tar.NewWriter(zip), now: time.Now()}
	s.describe(r, b)
	profile(r.Context(), b, time.Duration(seconds)*time.Second)
	for name, content := range s.config.Notes() {
		b.add(name, content) // last: the log has what the profile's time brought
	}
	if b.err == nil {
		b.err = b.tar.Close()
	}
	if b.err == nil {
		b.err = zip.Close()
	}
	if b.err != nil {
		panic(http.ErrAbortHandler) // the file has to be seen to be cut short
	}
}

// describe adds what the API and the metrics say.
func (s *Server) describe(r *http.Request, b *bundle) {
	for name, do := range map[string]action{
		"members.json": s.members, "origins.json": s.origins, "placements.json": s.summary, "doctor.json": s.examine,
	} {
		body, err := do(r)
		if err != nil {
			body = map[string]any{"error": err.Error()}
		}
		text, err := json.MarshalIndent(body, "", "  ")
		if err != nil {
			text = []byte(err.Error())
		}
		b.add(name, text)
	}
	b.add("metrics.txt", capture(func(w io.Writer) error {
		families, err := s.config.Gatherer.Gather()
		for _, family := range families {
			if _, writeErr := expfmt.MetricFamilyToText(w, family); writeErr != nil {
				return writeErr
			}
		}
		return err
	}))
}

// summary counts placements by origin. It omits stream names, which may be personal data.
func (s *Server) summary(*http.Request) (map[string]any, error) {
	type counts struct {
		Streams    int `json:"streams"`
		Publishing int `json:"publishing"`
		Sessions   int `json:"sessions"` // of this peer
	}
	by, total := make(map[lb.OriginID]*counts), 0
	for p := range s.config.Balancer.Placements() {
		c := by[p.Origin]
		if c == nil {
			c = new(counts)
			by[p.Origin] = c
		}
		total++
		c.Streams++
		c.Sessions += p.Sessions
		if p.Publishing {
			c.Publishing++
		}
	}
	return data(s.withFreshness(map[string]any{"total": total, "by_origin": by})), nil
}

// profile adds what Go knows of this process.
func profile(ctx context.Context, b *bundle, long time.Duration) {
	b.add("cpu.pprof", capture(func(w io.Writer) error {
		if err := pprof.StartCPUProfile(w); err != nil {
			return err // somebody else watches
		}
		defer pprof.StopCPUProfile()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(long):
			return nil
		}
	}))
	b.add("heap.pprof", capture(func(w io.Writer) error { return pprof.Lookup("heap").WriteTo(w, 0) }))
	b.add("goroutines.txt", capture(func(w io.Writer) error { return pprof.Lookup("goroutine").WriteTo(w, 1) }))
}

// capture returns the output of write, followed by its error if it fails.
func capture(write func(io.Writer) error) []byte {
	var content bytes.Buffer
	if err := write(&content); err != nil {
		fmt.Fprintf(&content, "\n%v\n", err)
	}
	return content.Bytes()
}

package admin

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path"
	"runtime/pprof"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/admin/jsonapi"
)

// debugAPI writes the debug bundle.
type debugAPI struct {
	balancer   lb.Balancer
	state      sharedState
	gatherer   prometheus.Gatherer
	calls      map[string]jsonapi.Action // their responses go into the bundle, by file name
	debugFiles func() map[string][]byte
	hide       func([]byte) []byte
}

func (a *debugAPI) operations() []operation {
	return []operation{
		{route: "GET /api/v1/debug", serve: a.serve, id: "getDebugBundle", query: "seconds:integer", data: media("application/gzip")},
	}
}

// serve sends a .tar.gz of diagnostics without secrets. ?seconds is the length of the CPU profile.
func (a *debugAPI) serve(w http.ResponseWriter, r *http.Request) {
	seconds, err := jsonapi.IntParam(r, "seconds", 5)
	duration := time.Duration(seconds) * time.Second
	if err != nil || duration > maxProfile {
		jsonapi.Reply(w, nil, jsonapi.BadField("seconds", "is not a number up to 60"))
		return
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(2 * maxProfile))
	ctx := r.Context()
	files := make(map[string][]byte)
	for name, call := range a.calls {
		files[name] = captureJSON(call(r))
	}
	files["placements.json"] = captureJSON(a.summary(), nil)
	files["metrics.txt"] = capture(a.writeMetrics)
	files["cpu.pprof"] = capture(func(w io.Writer) error { return profileCPU(ctx, w, duration) })
	files["heap.pprof"] = capture(func(w io.Writer) error { return pprof.Lookup("heap").WriteTo(w, 0) })
	files["goroutines.txt"] = capture(func(w io.Writer) error { return pprof.Lookup("goroutine").WriteTo(w, 1) })
	maps.Copy(files, a.debugFiles()) // last, so that the log covers the time of the profile

	for name, content := range files {
		if path.Ext(name) != ".pprof" { // a profile is binary, and has only the names of functions
			files[name] = a.hide(content)
		}
	}

	w.Header().Set("Content-Type", "application/gzip")
	if writeArchive(w, files) != nil {
		panic(http.ErrAbortHandler) // the client must see that the file is truncated
	}
}

func writeArchive(w io.Writer, files map[string][]byte) error {
	zip := gzip.NewWriter(w)
	archive := tar.NewWriter(zip)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		header := &tar.Header{Name: "srsx-debug/" + name, Mode: 0o600, Size: int64(len(files[name])), ModTime: time.Now().Truncate(time.Second)}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(files[name]); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), zip.Close())
}

func (a *debugAPI) writeMetrics(w io.Writer) error {
	families, err := a.gatherer.Gather()
	for _, family := range families {
		if _, writeErr := expfmt.MetricFamilyToText(w, family); writeErr != nil {
			return writeErr
		}
	}
	return err
}

// summary counts placements by origin. It omits stream names, which may be personal data.
func (a *debugAPI) summary() object {
	type counts struct {
		Streams    int `json:"streams"`
		Publishing int `json:"publishing"`
		Sessions   int `json:"sessions"` // of this peer
	}
	by := make(map[lb.OriginID]counts)
	total := 0
	for p := range a.balancer.Placements() {
		c := by[p.Origin]
		total++
		c.Streams++
		c.Sessions += p.Sessions
		if p.Publishing {
			c.Publishing++
		}
		by[p.Origin] = c
	}
	return jsonapi.WithData(a.state.withFreshness(object{"total": total, "by_origin": by}))
}

func profileCPU(ctx context.Context, w io.Writer, duration time.Duration) error {
	if err := pprof.StartCPUProfile(w); err != nil {
		return err // another profile is running
	}
	defer pprof.StopCPUProfile()
	jobs.Sleep(ctx, duration)
	return ctx.Err()
}

func captureJSON(body object, err error) []byte {
	text, encodeErr := json.MarshalIndent(body, "", "  ")
	err = cmp.Or(err, encodeErr)
	if err != nil {
		return []byte(err.Error())
	}
	return text
}

// capture returns the output of write, followed by its error if it fails.
func capture(write func(io.Writer) error) []byte {
	var content bytes.Buffer
	if err := write(&content); err != nil {
		fmt.Fprintf(&content, "\n%v\n", err)
	}
	return content.Bytes()
}

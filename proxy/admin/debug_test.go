package admin_test

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"srsx/proxy/admin"
	"srsx/proxy/admin/doctor"
)

func TestDebugBundleHasAllFiles(t *testing.T) {
	a := start(t, func(c *admin.Config) {
		c.Access.Token = "secret"
		c.Diagnose = func(context.Context) []doctor.Finding { return nil }
		c.DebugFiles = func() map[string][]byte { return map[string][]byte{"log.txt": []byte("line")} }
	})
	r := httptest.NewRequest(http.MethodGet, "/api/v1/debug?seconds=0", nil)
	w := httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer secret")
	a.ServeHTTP(w, r)
	zip, err := gzip.NewReader(w.Body)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for archive := tar.NewReader(zip); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil || header.Size == 0 {
			t.Fatalf("entry = %+v, %v; want a file with content", header, err)
		}
		names = append(names, strings.TrimPrefix(header.Name, "srsx-debug/"))
	}
	const want = "cpu.pprof doctor.json goroutines.txt heap.pprof log.txt members.json metrics.txt origins.json placements.json"
	if got := strings.Join(names, " "); got != want {
		t.Errorf("files = %s; want %s", got, want)
	}
}

package admin

import (
	_ "embed"
	"net/http"
)

// openAPI describes the routes. "go test ./proxy/admin -run OpenAPI -update" writes it from
// the operations, their Go types and docs/reference/api.md.
//
//go:embed openapi.json
var openAPI []byte

func serveOpenAPI(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Access-Control-Allow-Origin", "*") // for viewers and generators in a browser; it has no data
	_, _ = w.Write(openAPI)
}

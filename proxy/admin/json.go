package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"time"

	"srsx/proxy"
)

type object = map[string]any

func withData(v any) object { return object{"data": v} }

// action handles an API call and returns the response body.
type action func(r *http.Request) (object, error)

func (do action) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var warnings []string
	body, err := do(r.WithContext(context.WithValue(r.Context(), warningsKey{}, &warnings)))
	reply(w, body, err, warnings...)
}

// reply sends {"code":0, ...body}, or the error.
func reply(w http.ResponseWriter, body object, err error, warnings ...string) {
	if a, ok := w.(*auditWriter); ok {
		a.err = err
	}
	status := http.StatusOK
	response := object{"code": 0}
	maps.Copy(response, body)
	if err != nil {
		status = proxy.APIStatus(err)
		response = object{"code": status, "error": err.Error()}
	}
	if status == http.StatusUnauthorized && w.Header().Get("WWW-Authenticate") == "" {
		w.Header().Set("WWW-Authenticate", "Bearer") // RFC 6750 section 3
	}
	if len(warnings) > 0 {
		response["warnings"] = warnings
	}
	text, err := json.Marshal(response)
	if err != nil {
		status = http.StatusInternalServerError
		text = []byte(`{"code":500,"error":"answer cannot be encoded"}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(text)+1))
	w.WriteHeader(status)
	_, _ = w.Write(append(text, '\n'))
}

func refuse(status int, reason string) error { return proxy.Refusal{Status: status, Reason: reason} }

func badField(name, what string) error {
	return refuse(http.StatusBadRequest, "field "+name+" "+what)
}

// wrap prefixes err with its subject. It returns nil for nil.
func wrap(err error, format string, subject any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf(format+": %w", subject, err)
}

const (
	maxBody         = 64 << 10 // bytes: SRS sends one or two kilobytes
	snapshotType    = "application/octet-stream"
	snapshotTimeout = 10 * time.Minute // allows for a slow link
)

// intParam reads a query parameter that must not be negative.
func intParam(r *http.Request, name string, fallback int) (int, error) {
	n, err := strconv.ParseUint(cmp.Or(r.URL.Query().Get(name), strconv.Itoa(fallback)), 10, 31)
	if err != nil {
		return 0, badField(name, "is not a number")
	}
	return int(n), nil
}

// page is the part of a list that ?start and ?count select.
type page struct{ start, count int }

func pageOf(r *http.Request, defaultCount int) (page, error) {
	start, startErr := intParam(r, "start", 0)
	count, countErr := intParam(r, "count", defaultCount)
	return page{start, count}, cmp.Or(startErr, countErr)
}

func (p page) of(all []object) []object {
	all = all[min(p.start, len(all)):]
	return all[:min(p.count, len(all))]
}

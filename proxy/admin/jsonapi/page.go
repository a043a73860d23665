package jsonapi

import (
	"cmp"
	"net/http"
	"strconv"
)

// IntParam reads a query parameter that must not be negative.
func IntParam(r *http.Request, name string, fallback int) (int, error) {
	n, err := strconv.ParseUint(cmp.Or(r.URL.Query().Get(name), strconv.Itoa(fallback)), 10, 31)
	if err != nil {
		return 0, BadField(name, "is not a number")
	}
	return int(n), nil
}

// Page is the part of a list that ?start and ?count select.
type Page struct{ Start, Count int }

// PageOf reads the page of a request.
func PageOf(r *http.Request, defaultCount int) (Page, error) {
	start, startErr := IntParam(r, "start", 0)
	count, countErr := IntParam(r, "count", defaultCount)
	return Page{start, count}, cmp.Or(startErr, countErr)
}

// Cut returns one page of a list.
func Cut[T any](all []T, p Page) []T {
	all = all[min(p.Start, len(all)):]
	return all[:min(p.Count, len(all))]
}

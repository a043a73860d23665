package admin

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
)

// isKeyRoute reports whether the role Keys may make a request.
func isKeyRoute(r *http.Request) bool {
	_, route, _ := strings.Cut(r.Pattern, " ")

	return route == "/api/v1/keys" || route == "/api/v1/keys/{id}" || strings.HasPrefix(route, "/api/v1/locks/")
}

// scopeKey is where [Access.withScope] keeps the [Token.Prefix] of the caller.
type scopeKey struct{}

func (a Access) withScope(r *http.Request) *http.Request {
	token, _ := a.find(bearer(r), a.addrOf(r))
	if token.Prefix == "" {
		return r
	}

	return r.WithContext(context.WithValue(r.Context(), scopeKey{}, token.Prefix))
}

func scopeOf(r *http.Request) string {
	prefix, _ := r.Context().Value(scopeKey{}).(string)
	return prefix
}

// checkScope refuses a stream's short name, or the start of one, outside the caller's prefix.
func checkScope(r *http.Request, name string) error {
	if scope := scopeOf(r); !strings.HasPrefix(name, scope) {
		return jsonapi.Refuse(http.StatusForbidden, "this token is only for streams that start with "+scope)
	}

	return nil
}

// keyQueryOf reads the filters of a list of keys, and narrows them to the caller's prefix.
func keyQueryOf(r *http.Request) (query streamkey.Query, err error) {
	page, err := jsonapi.PageOf(r, defaultKeyCount)
	if err != nil {
		return query, err
	}

	values := r.URL.Query()
	query = streamkey.Query{Prefix: readPrefix(r, values.Get("prefix")), Start: page.Start, Count: page.Count}
	if values.Has("note") && values.Get("note") == "" {
		return query, jsonapi.BadField("note", "is empty; omit it to list all keys")
	}
	warnOfIgnoredFilters(r)

	if text := values.Get("stream"); text != "" {
		stream, err := lb.ParseStream(text)
		if err != nil {
			return query, jsonapi.BadField("stream", "is not app/name or vhost/app/name")
		}
		query.Stream = identify.Canonical(stream)

		return query, checkScope(r, query.Stream.Short())
	}

	if scope := scopeOf(r); strings.HasPrefix(scope, query.Prefix) {
		query.Prefix = scope
	}

	return query, checkScope(r, query.Prefix)
}

// readPrefix returns the start of short names, and warns of one that no stream can have.
func readPrefix(r *http.Request, text string) string {
	prefix := strings.TrimPrefix(text, lb.DefaultVHost+"/")
	if strings.HasPrefix(prefix, "/") || strings.Contains(prefix, "*") {
		jsonapi.Warn(r, "no stream can match this prefix; write the start of a name, such as live/, without * or a leading slash")
	}

	return prefix
}

// warnOfIgnoredFilters does not refuse them, because programs send empty ones.
func warnOfIgnoredFilters(r *http.Request) {
	const maxWarnings = 8
	filters := []string{"stream", "prefix", "note"}
	others := []string{"start", "count", "consistent"}

	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		jsonapi.Warn(r, "a part of the query is ignored, so it does not narrow the list: "+err.Error())
	}

	for _, name := range slices.Sorted(maps.Keys(values)) {
		if slices.Contains(others, name) || len(jsonapi.Warnings(r)) >= maxWarnings {
			continue
		}

		if !slices.Contains(filters, name) {
			jsonapi.Warn(r, fmt.Sprintf("the filter %.64q is unknown, so it does not narrow the list; allowed: %s", name, strings.Join(filters, ", ")))
		} else if values.Get(name) == "" {
			jsonapi.Warn(r, fmt.Sprintf("the filter %q is empty, so it does not narrow the list", name))
		}
	}
}

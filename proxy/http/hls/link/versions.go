package link

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"time"
)

// All viewers of a playlist share the work on each version of it. An origin may write a viewer's session or token
// into each URI, so no two viewers get the same text. [Versions] therefore puts a placeholder there. It finds a result
// by the whole text that remains, so a viewer gets nothing that its own response from the origin did not have.

const (
	// MaxVersion bounds a playlist that is shared, in bytes: four hours of two-second segments.
	MaxVersion = 256 << 10

	maxVersionMemory = 8 << 20 // bytes of one cache
	entryCost        = 512     // bytes, beside its text and its result
	maxAge           = 10 * time.Second
)

// Versions holds a result V for each text and scope S. The scope must have everything else that the result
// depends on. Versions are soon outdated, so the cache drops all of them when it is full, and every ten
// seconds. The zero value is ready for concurrent use.
type Versions[S comparable, V any] struct {
	mu      sync.RWMutex // guards the rest
	results map[versionKey[S]]V
	used    int // bytes
	swept   time.Time
}

type versionKey[S comparable] struct {
	scope S
	text  string
}

// Get returns the result for a playlist, and the viewer's own part of it for [Fill]. For a new version it calls
// build, which also returns the size of its result and scope in bytes. Concurrent requests may each build it.
// A text beyond [MaxVersion] is built each time, as it is.
func (c *Versions[S, V]) Get(scope S, text []byte, build func(common string) (V, int)) (result V, own string) {
	if len(text) > MaxVersion {
		result, _ = build(string(text))
		return result, ""
	}

	common, own := split(make([]byte, 0, 1<<10), text)

	c.mu.RLock()
	result, found := c.results[versionKey[S]{scope, string(common)}]
	c.mu.RUnlock()
	if found {
		return result, own
	}

	name := versionKey[S]{scope, string(common)}
	result, size := build(name.text)
	c.add(name, result, entryCost+len(common)+size)
	return result, own
}

func (c *Versions[S, V]) add(name versionKey[S], result V, size int) {
	if size > maxVersionMemory/2 {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.results == nil || c.used+size > maxVersionMemory {
		c.results = make(map[versionKey[S]]V)
		c.used = 0
	}

	c.results[name] = result
	c.used += size
}

// Sweep frees the memory of old versions. Calling it often is cheap.
func (c *Versions[S, V]) Sweep(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if now.Sub(c.swept) >= maxAge {
		c.results = nil
		c.swept = now
	}
}

// placeholder stands for the viewer's own part of a URI. It never leaves the process.
const placeholder = "~own!"

// split returns a playlist with placeholders, for which it may use a buffer, and the text that they stand for. That
// is the first query, wherever it is repeated: MediaMTX writes the viewer's query into each URI. Of SRS's
// hls_ctx it is only the value, because later steps look for the name.
func split(buffer, text []byte) (common []byte, own string) {
	start := bytes.IndexByte(text, '?')
	if start < 0 || bytes.Contains(text, []byte(placeholder)) {
		return text, ""
	}

	query := text[start:]
	if end := slices.IndexFunc(query, endsURI); end >= 0 {
		query = query[:end]
	}

	value, isContext := bytes.CutPrefix(query[1:], []byte(ContextParam+"="))
	if !isOpaque(value) || (isContext && slices.Contains(value, '&')) {
		return text, ""
	}

	for {
		at := bytes.Index(text, query)
		if at < 0 {
			return append(buffer, text...), string(value)
		}

		end := at + len(query)
		buffer = append(buffer, text[:end]...)
		if end == len(text) || endsURI(text[end]) {
			buffer = append(buffer[:len(buffer)-len(value)], placeholder...)
		}
		text = text[end:]
	}
}

func endsURI(c byte) bool { return c == '\n' || c == '\r' || c == '"' }

// isOpaque reports whether a part of a query means nothing to the parser of playlists and to this proxy.
func isOpaque(value []byte) bool {
	isSpecial := func(c byte) bool { return c <= ' ' || c >= 0x7f || c == '#' || c == '?' || c == ',' || c == '{' }
	hasKnownName := bytes.Contains(value, []byte(HintParam)) || bytes.Contains(value, []byte(ContextParam))
	return len(value) > 0 && !hasKnownName && !slices.ContainsFunc(value, isSpecial)
}

// Fill puts a viewer's own part, as [Versions.Get] has returned it, back into a text.
func Fill(common, own string) string {
	if own == "" {
		return common
	}
	return strings.ReplaceAll(common, placeholder, own)
}

// AppendFilled appends the result of [Fill].
func AppendFilled(to []byte, common, own string) []byte {
	for own != "" {
		before, after, found := strings.Cut(common, placeholder)
		if !found {
			break
		}

		to = append(append(to, before...), own...)
		common = after
	}
	return append(to, common...)
}

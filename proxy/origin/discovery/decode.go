package discovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Limits of an origin's list. It is decoded entry by entry, so only its publishers take memory.
const (
	maxList     = 32 << 20 // bytes: some 50,000 streams
	maxEntry    = 1 << 20  // bytes; SRS writes about 600
	maxEntries  = 100_000
	maxID       = 64 // bytes that are kept of an id; SRS makes about 10
	maxDecoding = 16 // lists at once
)

// listEntry is a stream in SRS's answer.
type listEntry struct {
	App, Name Text
	URL       string // [vhost]/app/name
	Publish   struct {
		Active bool
		CID    shortID
	}
}

// shortID is the start of an id that an origin has made: a string, or a number before SRS 4.
type shortID string

func (id *shortID) UnmarshalJSON(b []byte) error {
	*id = shortID(strings.Trim(string(b[:min(len(b), maxID)]), `"`))
	return nil
}

func (f *Finder) decode(ctx context.Context, body io.Reader) (Listing, error) {
	select {
	case f.decoding <- struct{}{}:
		defer func() { <-f.decoding }()
	case <-ctx.Done():
		return Listing{}, fmt.Errorf("list streams: %w", ctx.Err())
	}
	var publishers []publisher
	list := newListReader(body)
	err := list.read(func(entry listEntry) {
		if !entry.Publish.Active {
			return
		}
		vhost, _, _ := strings.Cut(entry.URL, "/")
		if stream, ok := f.streamOf(Text(vhost), entry.App, entry.Name); ok {
			publishers = append(publishers, publisher{stream, string(entry.Publish.CID)})
		}
	})
	isPeer := list.server == "srsx" // it lists its origins' streams
	switch {
	case list.failure != nil:
		return Listing{}, fmt.Errorf("list streams: %w", list.failure)
	case err != nil, list.code != 0, !list.hasStreams, isPeer:
		return Listing{}, errNoList
	default:
		return Listing{Server: string(list.server), Service: string(list.service), publishers: publishers}, nil
	}
}

// listReader reads SRS's answer within the limits.
type listReader struct {
	body    io.Reader
	decoder *json.Decoder // reads the body through Read
	size    int64         // bytes read
	entries int
	failure error // of the connection or a limit; any other error means that the answer is no list

	code            int
	server, service shortID
	hasStreams      bool
}

func newListReader(body io.Reader) *listReader {
	r := &listReader{body: body}
	r.decoder = json.NewDecoder(r)
	return r
}

// Read feeds the decoder, which holds all bytes of a value until that is complete.
func (r *listReader) Read(b []byte) (int, error) {
	held := r.size - r.decoder.InputOffset()
	if r.size > maxList || held > maxEntry {
		r.failure = fmt.Errorf("%w: over %d MB, or an entry over %d MB", ErrTooLarge, maxList>>20, maxEntry>>20)
		return 0, r.failure
	}
	n, err := r.body.Read(b)
	r.size += int64(n)
	if err != nil && !errors.Is(err, io.EOF) {
		r.failure = err
	}
	return n, err
}

// read reads the whole answer, and calls add for each of its streams.
func (r *listReader) read(add func(listEntry)) error {
	return r.each('{', func() error {
		key, err := r.decoder.Token()
		if err != nil {
			return err
		}
		switch key {
		case "code":
			return r.decoder.Decode(&r.code)
		case "server":
			return r.decoder.Decode(&r.server)
		case "service":
			return r.decoder.Decode(&r.service)
		case "streams":
			r.hasStreams = true
			return r.each('[', func() error { return r.readEntry(add) })
		default:
			return r.decoder.Decode(new(json.RawMessage))
		}
	})
}

func (r *listReader) readEntry(add func(listEntry)) error {
	var entry listEntry
	if err := r.decoder.Decode(&entry); err != nil {
		return err
	}
	add(entry)
	return nil
}

// each reads an object or an array, and calls readOne for each of its entries.
func (r *listReader) each(opening json.Delim, readOne func() error) error {
	token, err := r.decoder.Token()
	if err != nil || token != opening {
		return errNoList
	}
	for r.decoder.More() {
		r.entries++
		if r.entries > maxEntries {
			r.failure = fmt.Errorf("%w: over %d entries", ErrTooLarge, maxEntries)
			return r.failure
		}
		err = readOne()
		if err != nil {
			return err
		}
	}
	_, err = r.decoder.Token() // the closing one
	return err
}

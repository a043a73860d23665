package kind

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Limits of an origin's list. It is decoded entry by entry, so only what the caller keeps takes memory.
const (
	maxList    = 32 << 20 // bytes: some 50,000 streams
	maxEntry   = 1 << 20  // bytes; SRS writes about 600
	maxEntries = 100_000
	maxID      = 64 // bytes that are kept of an id; SRS makes about 10
)

// Text is a JSON string that keeps bytes which are not UTF-8. SRS writes names as they came.
type Text string

// UnmarshalJSON takes a string without escapes as it is.
func (t *Text) UnmarshalJSON(b []byte) error {
	if len(b) < 2 || b[0] != '"' || bytes.ContainsRune(b, '\\') {
		return json.Unmarshal(b, (*string)(t))
	}
	*t = Text(b[1 : len(b)-1])
	return nil
}

// ID is the start of an id that an origin has made, as a string or a number.
type ID string

// UnmarshalJSON takes any value.
func (id *ID) UnmarshalJSON(b []byte) error {
	*id = ID(strings.Trim(string(b[:min(len(b), maxID)]), `"`))
	return nil
}

// List describes an answer that is an object with one long array.
type List[Entry any] struct {
	Endpoint, Path string
	Array          string         // the key of the array
	Fields         map[string]any // pointers for other keys; optional
}

// Read calls add for each entry. It returns the errors of [Client.JSON], and [ErrTooLarge].
func (l List[Entry]) Read(ctx context.Context, c Client, add func(Entry)) error {
	body, err := c.open(ctx, l.Endpoint, l.Path)
	if err != nil {
		return err
	}
	defer body.Close()
	if c.Decoding != nil {
		select {
		case c.Decoding <- struct{}{}:
			defer func() { <-c.Decoding }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	r := &listReader{body: body}
	r.decoder = json.NewDecoder(r)
	hasArray, err := l.decode(r, add)
	switch {
	case r.failure != nil:
		return r.failure
	case err != nil, !hasArray:
		return ErrUnsupported
	default:
		return nil
	}
}

func (l List[Entry]) decode(r *listReader, add func(Entry)) (bool, error) {
	hasArray := false
	readEntry := func() error {
		var entry Entry
		if err := r.decoder.Decode(&entry); err != nil {
			return err
		}
		add(entry)
		return nil
	}
	err := r.each('{', func() error {
		token, err := r.decoder.Token()
		if err != nil {
			return err
		}
		key, _ := token.(string)
		switch {
		case key == l.Array:
			hasArray = true
			return r.each('[', readEntry)
		case l.Fields[key] != nil:
			return r.decoder.Decode(l.Fields[key])
		default:
			return r.decoder.Decode(new(json.RawMessage))
		}
	})
	return hasArray, err
}

// listReader reads an answer within the limits.
type listReader struct {
	body    io.Reader
	decoder *json.Decoder // reads the body through Read
	size    int64         // bytes read
	entries int
	failure error // of the connection or a limit; any other error means that the answer is no list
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

// each reads an object or an array, and calls readOne for each of its entries.
func (r *listReader) each(opening json.Delim, readOne func() error) error {
	token, err := r.decoder.Token()
	if err != nil || token != opening {
		return ErrUnsupported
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

package rewrite

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/transport/http1"
)

// appendTagged appends a line of a playlist, with tag at the end of each query that has a hint.
func appendTagged(to, line []byte, tag string) []byte {
	for {
		at := bytes.Index(line, []byte(params.Hint+"="))
		if at < 0 {
			return append(to, line...)
		}

		end := len(line)
		length := bytes.IndexAny(line[at:], "\"# \t\r\n")
		if length >= 0 {
			end = at + length
		}

		to = append(to, line[:end]...)
		if bytes.Contains(line[:end], []byte("?")) {
			to = append(to, tag...)
		}
		line = line[end:]
	}
}

// SendTagged sends a rewritten playlist with a tag in its links.
func SendTagged(w *http1.Writer, playlist *bufio.Reader, tag string) error {
	for {
		line, readErr := playlist.ReadBytes('\n')
		_, err := w.Write(appendTagged(w.AvailableBuffer(), line, tag))
		switch {
		case err != nil, errors.Is(readErr, io.EOF):
			return err
		case readErr != nil:
			return readErr
		}
	}
}

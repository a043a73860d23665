// Package textfile reads small text files as editors and shells save them.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// MaxSize is the size of the largest file, in bytes.
const MaxSize = 4 << 20

// Read returns a file's text as UTF-8, with LF line ends and without byte order marks. The file may
// be UTF-8 or UTF-16; the bytes of other 8-bit encodings stay as they are. Read refuses binary data
// and more than [MaxSize] bytes. Errors name the file and never quote it.
func Read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // read-only
	raw, err := io.ReadAll(io.LimitReader(file, MaxSize+1))
	if err != nil {
		return nil, err
	}
	if len(raw) > MaxSize {
		return nil, fmt.Errorf("%s is larger than %d MB", path, MaxSize>>20)
	}
	return Decode(path, raw)
}

// Decode is Read for the content of a file, of any size. path is only for errors.
func Decode(path string, raw []byte) ([]byte, error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(unmarkedDecoder(raw)), raw)
	if err != nil {
		return nil, fmt.Errorf("decode %s: %w", path, err)
	}
	// Files that were joined have a mark at each seam, and Windows's copy ends them with Ctrl-Z.
	text = []byte(strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "").Replace(string(text)))
	if content := bytes.TrimRight(text, "\x00\x1a"); len(content) > 0 {
		text = content
	}
	if at := bytes.IndexByte(text, 0); at >= 0 {
		return nil, fmt.Errorf("%s:%d: binary data or mixed encodings; want text in UTF-8 or UTF-16", path, LineAt(text, at))
	}
	return text, nil
}

// unmarkedDecoder detects UTF-16 without a byte order mark by the zero byte of its first character,
// as YAML 1.2 does in section 5.2.
func unmarkedDecoder(raw []byte) transform.Transformer {
	switch bytes.IndexByte(raw, 0) {
	case 0:
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder()
	case 1:
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewDecoder()
	default:
		return transform.Nop
	}
}

// LineAt returns the number of the line, from 1, that holds the byte at offset.
func LineAt(text []byte, offset int) int {
	return 1 + bytes.Count(text[:max(0, min(offset, len(text)))], []byte("\n"))
}

package command

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf16"

	"github.com/mattn/go-isatty"
	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"
)

// formatFlag returns the flag that every command has.
func formatFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "format", Value: "table", Category: CommonFlags,
		Usage: "json, short, wide or table; table means short at a terminal, and wide in a pipe",
		Action: func(_ *cli.Context, format string) error {
			if !slices.Contains(Formats(), format) {
				return UsageErrorf("-format %q is neither table nor json, short or wide", format)
			}
			return nil
		},
	}
}

// Formats returns the values of -format.
func Formats() []string { return []string{"table", "json", "short", "wide"} }

// WantsJSON reports whether the command must print only JSON, one value a line.
func WantsJSON(c *cli.Context) bool { return c.String("format") == "json" }

// WantsShort reports whether the command prints for people. That layout may change in any
// release. Scripts get the wide one, whose columns are stable.
func WantsShort(c *cli.Context) bool {
	format := c.String("format")
	if format == "table" {
		return IsTerminal(c.App.Writer)
	}
	return format == "short"
}

// Print prints text or, with -format json, data in the form of an API response.
func Print(c *cli.Context, text string, data map[string]any) error {
	if WantsJSON(c) {
		encoded, err := json.Marshal(map[string]any{"code": 0, "data": data})
		if err != nil {
			return err
		}
		text = PrintableJSON(encoded) + "\n"
	}
	_, err := io.WriteString(c.App.Writer, text)
	return err
}

// Printable escapes the characters that a terminal would obey or hide, including line breaks.
func Printable(text string) string { return escape(text, unicode.IsGraphic) }

// PrintableJSON is Printable for encoded JSON, whose value and lines it preserves.
func PrintableJSON(encoded []byte) string {
	return escape(string(encoded), func(r rune) bool { return r == '\n' || unicode.IsGraphic(r) })
}

func escape(text string, keep func(rune) bool) string {
	var escaped strings.Builder
	escaped.Grow(len(text))
	for _, r := range text { // an invalid byte becomes U+FFFD
		if keep(r) {
			escaped.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&escaped, `\u%04x`, unit)
		}
	}
	return escaped.String()
}

// Width returns the columns of a terminal, or 80 for any other stream.
func Width(stream any) (columns int) {
	withDescriptor(stream, func(fd uintptr) {
		if size, err := unix.IoctlGetWinsize(int(fd), unix.TIOCGWINSZ); err == nil {
			columns = int(size.Col)
		}
	})
	return cmp.Or(columns, 80)
}

// IsTerminal reports whether a stream is a terminal. /dev/null is not.
func IsTerminal(stream any) (is bool) {
	withDescriptor(stream, func(fd uintptr) { is = isatty.IsTerminal(fd) })
	return is
}

// withDescriptor calls use if the stream is an open file.
func withDescriptor(stream any, use func(fd uintptr)) {
	if f, ok := stream.(*os.File); ok {
		if raw, err := f.SyscallConn(); err == nil {
			_ = raw.Control(use)
		}
	}
}

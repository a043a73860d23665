package textfile_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"srsx/cluster/textfile"
)

func read(t *testing.T, content string) (string, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	text, err := textfile.Read(path)
	return string(text), err
}

func TestSavedFormsReadTheSame(t *testing.T) {
	for form, content := range map[string]string{
		"plain":             "a\né",
		"Notepad":           "\ufeffa\r\né",
		"CR":                "a\ré",
		"joined":            "\ufeffa\n\ufeffé\x1a",
		"UTF-16LE":          "\xff\xfea\x00\r\x00\n\x00\xe9\x00",
		"UTF-16BE":          "\xfe\xff\x00a\x00\n\x00\xe9",
		"UTF-16LE unmarked": "a\x00\n\x00\xe9\x00",
		"UTF-16BE unmarked": "\x00a\x00\n\x00\xe9",
	} {
		if got, err := read(t, content); got != "a\né" || err != nil {
			t.Errorf("%s = %q, %v", form, got, err)
		}
	}
	for _, content := range []string{"", "a", "caf\xe9"} {
		if got, err := read(t, content); got != content || err != nil {
			t.Errorf("%q = %q, %v", content, got, err)
		}
	}
}

func TestOtherDataIsRefused(t *testing.T) {
	for want, content := range map[string]string{
		"file:2: binary data or mixed encodings": "a=1\nb\x00=\x002\x00",
		"file:1: binary":                         "\x00\x00\x00\x00",
		"larger than 4 MB":                       strings.Repeat("#", textfile.MaxSize+1),
	} {
		if _, err := read(t, content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error = %v; want %q", err, want)
		}
	}
}

package arch

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// An origin's habits stay in its package. Other code reads a kind.Dialect: it neither imports a product nor has
// its name as a value. Comments and messages may name one.

// mayNameProducts lists the files and folders whose job is a product.
var mayNameProducts = []string{
	"proxy/origin/detect/kinds.go", // the list of kinds
	"cmd/srsx/adopt",               // reads each product's own configuration

	// srsx speaks SRS's API, whatever its origins are.
	"proxy/admin/srsapi",              // the lists of streams and clients
	"proxy/origin/registration",       // the heartbeat
	"proxy/origin/discovery/names.go", // the hooks that origins call
	"proxy/gate/hook",                 // the hooks that peers call
}

// kindName matches the method Name of a kind.
var kindName = regexp.MustCompile(`\) Name\(\) string \{\s*return ("[^"]+")`)

// productViolations finds the products by itself, so a new one needs no line here. texts has the source of each file.
func productViolations(texts map[string]string) (found []string) {
	var words []string
	allowed := slices.Clone(mayNameProducts)
	for name, text := range texts {
		dir := path.Dir(name)
		if !within(dir, "proxy/origin") || dir == "proxy/origin/peer" { // srsx may know itself
			continue
		}

		for _, match := range kindName.FindAllStringSubmatch(text, -1) {
			allowed = append(allowed, dir)
			words = append(words, match[1], `"`+module+"/"+dir+`"`)
		}
	}
	if len(words) == 0 {
		return []string{"proxy/origin has no kind"}
	}

	for name, text := range texts {
		if slices.ContainsFunc(allowed, func(root string) bool { return within(name, root) }) {
			continue
		}

		for _, word := range words {
			if strings.Contains(text, word) {
				found = append(found, name+" has "+word+": add a field to kind.Dialect, and read that")
			}
		}
	}

	return found
}

func TestOnlyItsPackageNamesAProduct(t *testing.T) {
	texts := make(map[string]string)
	for _, f := range slices.DeleteFunc(sources(t), file.test) {
		text, err := os.ReadFile(filepath.Join("..", "..", f.name))
		if err != nil {
			t.Fatal(err)
		}
		texts[f.name] = string(text)
	}

	for _, v := range productViolations(texts) {
		t.Error(v)
	}
}

func TestNamedProductsAreFound(t *testing.T) {
	for text, want := range map[string]int{
		`import other "srsx/proxy/origin/acme"`: 1,
		`if profile.Kind.Name() == "acme" {`:    1,
		`if profile.NoFLV { // as at acme`:      0,
	} {
		found := productViolations(map[string]string{
			"proxy/origin/acme/acme.go": `func (Kind) Name() string { return "acme" }`,
			"proxy/rtmp/x.go":           text,
		})
		if len(found) != want {
			t.Errorf("%s: found %q; want %d", text, found, want)
		}
	}
}

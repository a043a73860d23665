package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// One such type adds two thirds to the machine code that `make test` compiles; see cluster/redislog/client.go.
func TestNoFieldOrMethodNamesATypeOfRedis(t *testing.T) {
	t.Parallel()

	structOrMethod := regexp.MustCompile(`(?m)^type \w+ struct \{\n(?s:.*?)^\}|^type .*|^func \(.*? \{`)
	redisType := regexp.MustCompile(`\bredis\.[A-Z]`)

	for _, f := range sources(t) {
		if f.dir != "cluster/redislog" || f.test() {
			continue
		}

		text, err := os.ReadFile(filepath.Join(checkout, f.name))
		if err != nil {
			t.Fatal(err)
		}

		for _, declaration := range structOrMethod.FindAllString(string(text), -1) {
			if redisType.MatchString(declaration) && !strings.Contains(declaration, "denialHook)") {
				t.Errorf("%s: %s", f.name, declaration)
			}
		}
	}
}

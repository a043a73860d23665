package adopt

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// An SRS that is started by "srs -e" reads no file. It gets one for the switch, because not all changes have a
// variable in every version. Its variables stay in force.

const (
	// noFileName stands for FILE in messages.
	noFileName = "srs -e"
	// noFileText makes SRS behave as it does without a file.
	noFileText = "daemon off;\nsrs_log_tank console;\nvhost " + defaultVHost + " {\n}\n"
	// envOnlyVariable has the effect of -e, whatever its value.
	envOnlyVariable = "SRS_ENV_ONLY"
)

// planWithoutFile plans the switch of an SRS that runs by variables alone.
func planWithoutFile(o options) (*plan, error) {
	opensPort := func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")

		return strings.HasPrefix(name, "SRS_") && (strings.HasSuffix(name, "_LISTEN") || strings.HasSuffix(name, "_ENABLED"))
	}
	if !slices.ContainsFunc(o.environ, opensPort) {
		return nil, errors.New("name the server's file, as in: srsx adopt conf/srs.conf; for an SRS without a file, set its variables, such as SRS_RTMP_LISTEN")
	}

	text := noFileText
	if _, err := os.Stat(filepath.Join(o.dir, "objs")); err != nil { // with a file, SRS 8 would need that folder
		text = "pid srs.pid;\n" + text
	}

	return planFor(o, &source{path: o.path, text: text})
}

// checkEnvOnly makes sure that SRS reads the changed file.
func (s *srsPlanner) checkEnvOnly() error {
	_, isSet := s.env(envOnlyVariable)
	if !isSet || !s.readsVariables() {
		return nil
	}

	if s.hasFile {
		return fmt.Errorf("%s: SRS then ignores %s, so run adopt without a file", envOnlyVariable, s.path)
	}

	s.variables = append(s.variables, "unset "+envOnlyVariable)

	return nil
}

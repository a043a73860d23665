package operator

import (
	"errors"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"srsx/proxy/admin"
)

var errUnconfirmed = errors.New("the change is made, but not every peer has confirmed it")

func strictFlag() cli.Flag {
	return &cli.BoolFlag{Name: "strict", Usage: "exit with 1 unless every peer confirms that it has saved the change"}
}

// checkConfirmed applies -strict to the warnings of a change.
func (c call) checkConfirmed(warnings []string) error {
	isUnconfirmed := slices.ContainsFunc(warnings, func(warning string) bool { return strings.HasPrefix(warning, admin.NotConfirmed) })
	if isUnconfirmed && c.Bool("strict") {
		return errUnconfirmed
	}

	return nil
}

package operator

import (
	"context"
	"fmt"
	"net/http"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
	"srsx/proxy/admin"
)

func strictFlag() cli.Flag {
	return &cli.BoolFlag{Name: "strict", Usage: "exit with 1 unless every peer confirms that it has saved the change"}
}

// revocationFlag is -strict for a command that takes access back.
func revocationFlag() cli.Flag {
	return &cli.BoolFlag{Name: "strict", Value: true, Usage: "on by default; -strict=false exits with 0 although a peer has not confirmed the revocation"}
}

// revokePath leaves the verdict to -strict, so that -format json prints the response in either case.
func revokePath(ctx context.Context, c call, path string) error {
	return c.send(ctx, http.MethodDelete, path+"?strict=false", nil)
}

// checkConfirmed applies -strict to the warnings of a change.
func (c call) checkConfirmed(warnings []string) error {
	names := admin.Unconfirmed(warnings)
	if names == "" || !c.Bool("strict") {
		return nil
	}

	return unconfirmedError(names)
}

func unconfirmedError(names string) error {
	return fmt.Errorf("the change is saved, but may not be in force at %s", command.Printable(names))
}

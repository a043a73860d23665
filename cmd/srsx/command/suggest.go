package command

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"
	"github.com/xrash/smetrics"
)

// closest returns the known word that a mistyped or shortened one probably means, or "".
func closest(word string, known []string) (best string) {
	const boostAbove, prefixLength = 0.7, 4 // Winkler's values
	highest := 0.8
	for _, candidate := range known {
		if score := smetrics.JaroWinkler(strings.ToLower(word), candidate, boostAbove, prefixLength); score > highest {
			best = candidate
			highest = score
		}
	}
	return best
}

// unknownFlag starts the error of package flag for a name that it does not know.
const unknownFlag = "flag provided but not defined: -"

// maxListedFlags is the most flags that an error lists in its one line.
const maxListedFlags = 16

// AdviseOnFlags returns a command's handler of usage errors. It answers the flags that users know
// from other programs with the advice under their name.
func AdviseOnFlags(advice map[string]string) cli.OnUsageErrorFunc {
	return func(c *cli.Context, err error, isSubcommand bool) error {
		name, unknown := strings.CutPrefix(err.Error(), unknownFlag)
		if unknown && advice[name] != "" {
			return UsageErrorf("unknown flag -%s; %s", name, advice[name])
		}
		return flagError(c, err, isSubcommand)
	}
}

// flagError turns a parse error into a usage error. For an unknown flag it suggests a valid one,
// or else lists them.
func flagError(c *cli.Context, err error, _ bool) error {
	name, unknown := strings.CutPrefix(err.Error(), unknownFlag)
	if !unknown {
		return UsageErrorf("%v", err)
	}
	var names []string
	for _, f := range c.Command.VisibleFlags() {
		names = append(names, f.Names()[0])
	}
	slices.Sort(names)
	meant := closest(name, names)
	if slices.Contains(Formats(), name) && slices.Contains(names, "format") {
		meant = "format " + name
	}
	switch {
	case meant != "":
		return UsageErrorf("unknown flag -%s; did you mean -%s?", name, meant)
	case !slices.Contains(names, "format"): // only a group lacks it
		return UsageErrorf("unknown flag -%s; flags follow the command, see %s help", name, c.Command.HelpName)
	case len(names) > maxListedFlags:
		return UsageErrorf("unknown flag -%s; see %s -h", name, c.Command.HelpName)
	default:
		return UsageErrorf("unknown flag -%s; allowed: -%s", name, strings.Join(names, ", -"))
	}
}

// unknownCommand suggests a similar command, also from the level below: "drain" is "origin drain".
func unknownCommand(group *cli.Command, name string) error {
	if advice := adviceOnMissing(group.HelpName + " " + name); advice != "" {
		return UsageErrorf("no command %q; %s", name, advice)
	}

	paths := make(map[string][]string)
	for _, c := range group.VisibleCommands() {
		for _, known := range c.Names() {
			paths[known] = append(paths[known], strconv.Quote(known))
		}
		for _, sub := range c.VisibleCommands() {
			paths[sub.Name] = append(paths[sub.Name], strconv.Quote(c.Name+" "+sub.Name))
		}
	}
	synonyms := map[string]string{"ls": "list", "rm": "remove", "delete": "remove", "node": "peer", "nodes": "peer", "viewers": "session"}
	if meant := closest(cmp.Or(synonyms[name], name), slices.Sorted(maps.Keys(paths))); meant != "" {
		return UsageErrorf("no command %q; did you mean %s?", name, strings.Join(paths[meant], " or "))
	}
	return UsageErrorf("no command %q; see %s help", name, group.HelpName)
}

// adviceOnMissing says how to do what users expect a command for, or returns "".
func adviceOnMissing(line string) string {
	switch line {
	case "srsx start", "srsx run", "srsx serve", "srsx server":
		return "srsx agent runs a peer, and systemctl start srsx starts the service"
	case "srsx stop", "srsx restart":
		return "the service is controlled by systemctl; srsx reload applies a changed file without a restart"
	case "srsx origin add", "srsx origin create":
		return "SRS registers itself, and other origins are listed in the configuration; see docs/guides/origins.md"
	case "srsx channel create":
		return "srsx channel add creates a channel"
	default:
		return ""
	}
}

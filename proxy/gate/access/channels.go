package access

import (
	"fmt"
	"net/netip"
	"slices"

	"srsx/lb"
)

// Channels has the inputs of each channel that are streams of this cluster. A channel reads them past all
// rules and locks, and takes no publisher.
type Channels map[lb.Stream][]lb.Stream

// shows reports whether a channel has an input that fewer viewers may play than the channel itself.
func (v View) shows(channel, input lb.Stream) bool {
	if !slices.Contains(v.Channels[channel], input) {
		return false
	}

	return v.demandOf(input, false, netip.Prefix{}).exceeds(v.demandOf(channel, false, netip.Prefix{}))
}

// changedChannels returns the channels that only one of the views has.
func (c *comparison) changedChannels() (names []lb.Stream) {
	if !c.publish || c.before.policy == c.after.policy {
		return nil
	}

	for _, pair := range [][2]Channels{{c.before.Channels, c.after.Channels}, {c.after.Channels, c.before.Channels}} {
		for name := range pair[0] {
			if _, found := pair[1][name]; !found {
				names = append(names, name)
			}
		}
	}

	return names
}

// shownInputs names the guarded streams that the change leaves to the viewers of a channel.
func (c *comparison) shownInputs(locks []lb.Stream) (lines []string) {
	onlyKeysDiffer := c.before.policy == c.after.policy

	for channel, inputs := range c.after.Channels {
		for _, input := range inputs {
			if onlyKeysDiffer && !slices.Contains(locks, input) {
				continue
			}

			if c.after.shows(channel, input) && !c.before.shows(channel, input) {
				lines = append(lines, fmt.Sprintf("the channel %s (%s) shows its input %s (%s)",
					channel.Short(), c.after.demandOf(channel, false, netip.Prefix{}), input.Short(), c.after.demandOf(input, false, netip.Prefix{})))
			}
		}
	}
	slices.Sort(lines)

	return lines
}

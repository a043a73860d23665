package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/channel/control"
)

// Added channels come from the API, one at a time. They are in force beside the section "channels", wherever
// that comes from, and have the limits of shared ones.

// ReadAddedChannel validates a channel by itself. It opens no file, and its errors quote no address.
func ReadAddedChannel(name string, r client.ChannelRequest) (control.Definition, error) {
	namesFile := func(text string) bool { return strings.HasPrefix(text, "@") }
	if slices.ContainsFunc(slices.Concat(r.Inputs, r.Outputs), namesFile) {
		return control.Definition{}, errors.New("the API reads no @FILE; send the address itself")
	}

	entry := Channel{Name: name, Outputs: r.Outputs, OnDemand: r.OnDemand, AddSilence: r.AddSilence}
	for i, text := range r.Inputs {
		host, _, _ := strings.Cut(text, "/")
		if net.ParseIP(host) != nil { // else 10.0.5.20/stream1 would pass as app/name
			return control.Definition{}, fmt.Errorf("inputs[%d]: %w", i, errNoScheme)
		}

		entry.Inputs = append(entry.Inputs, ChannelInput{Plain: text})
	}

	return entry.read()
}

// WithAdded returns the configuration with these added channels, in place of any earlier ones.
func (c *Config) WithAdded(added []control.Definition) *Config {
	next := *c
	next.added = added
	next.channelStreams = streamsOf(next.Definitions())

	return &next
}

// Definitions returns the channels in force. An added channel hides one of the section with the same name.
func (c *Config) Definitions() []control.Definition {
	return append(slices.DeleteFunc(slices.Clone(c.definitions), c.isHidden), c.added...)
}

func (c *Config) isHidden(listed control.Definition) bool {
	return slices.ContainsFunc(c.added, func(d control.Definition) bool { return d.Name == listed.Name })
}

// HiddenChannels returns a warning for each entry of the section that an added channel hides.
func (c *Config) HiddenChannels() (warnings []string) {
	for i, d := range c.definitions {
		if c.isHidden(d) && len(warnings) < maxWarnings {
			warnings = append(warnings, fmt.Sprintf("channels[%d]: has no effect until you run srsx channel remove %s", i, d.Name.Short()))
		}
	}

	return warnings
}

// Adding returns the configuration with a new or replaced channel, or an error if that channel does not fit
// the others or this peer's settings.
func (c *Config) Adding(ctx context.Context, d control.Definition, resolver Resolver) (next *Config, warnings []string, err error) {
	isReplaced := func(other control.Definition) bool { return other.Name == d.Name }
	if slices.ContainsFunc(c.definitions, isReplaced) && !c.isHidden(d) {
		return nil, nil, fmt.Errorf("%w: the section channels of the configuration has %s; change it there", lb.ErrConflict, d.Name.Short())
	}

	next = c.WithAdded(append(slices.DeleteFunc(slices.Clone(c.added), isReplaced), d))
	all := next.Definitions()
	if len(all) > maxChannels && !c.isHidden(d) {
		return nil, nil, fmt.Errorf("%w: there may be %d channels; remove one first", lb.ErrConflict, maxChannels)
	}

	err = cmp.Or(checkStems(all, append(next.channelStreams[d.Name], d.Name)), next.checkChannel(d), checkLoop(d.Name, next.channelReads()))
	if err != nil {
		return nil, nil, err
	}

	warnings, err = checkHosts(ctx, resolver, c.hostsOfChannel("", d))
	return next, warnings, err
}

// checkStems refuses a stream that some origins would take for a channel of another name.
func checkStems(channels []control.Definition, streams []lb.Stream) error {
	for _, d := range channels {
		for _, s := range streams {
			if s != d.Name && control.Stem(s) == control.Stem(d.Name) {
				return errSameStream(s, d.Name)
			}
		}
	}

	return nil
}

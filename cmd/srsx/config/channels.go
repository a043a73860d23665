package config

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/channel"
	"srsx/proxy/channel/assign"
	"srsx/proxy/channel/control"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
)

const (
	maxChannels     = 1000
	maxChannelParts = 16 // inputs of a channel, and outputs
)

// Channel is an entry of the section "channels".
type Channel struct {
	Name     string         `yaml:"name"`
	Inputs   []ChannelInput `yaml:"inputs"`
	Outputs  []string       `yaml:"outputs" secret:"address"`
	OnDemand bool           `yaml:"on_demand"`

	AddSilence        bool          `yaml:"add_silence"`
	EqualVideoHeaders bool          `yaml:"equal_video_headers"`
	InputTimeout      time.Duration `yaml:"input_timeout"`
}

// ChannelInput is a stream or an address, written as a plain value, or {file: PATH}.
type ChannelInput struct {
	File  string `yaml:"file"`
	Plain string `plain:"true" secret:"address"`
}

// ChannelStreams returns the inputs of each channel that are streams. Do not change the result.
func (c *Config) ChannelStreams() access.Channels { return c.channelStreams }

func streamsOf(definitions []control.Definition) access.Channels {
	channels := make(access.Channels)
	for _, d := range definitions {
		var streams []lb.Stream
		for _, input := range d.Inputs {
			if !input.Stream.IsZero() {
				streams = append(streams, input.Stream)
			}
		}

		channels[d.Name] = streams
	}

	return channels
}

// resolveChannels validates the section "channels". Its errors quote no address.
func (c *Config) resolveChannels() error {
	if len(c.Channels) > maxChannels {
		return fmt.Errorf("channels: has %d entries, and the limit is %d", len(c.Channels), maxChannels)
	}
	byStem := make(map[lb.Stream]lb.Stream)
	for i := range c.Channels {
		d, err := c.Channels[i].read()
		if err != nil {
			return fmt.Errorf("channels[%d]: %w", i, err)
		}
		if other, isTaken := byStem[control.Stem(d.Name)]; isTaken {
			return fmt.Errorf("channels[%d]: name: %w", i, errSameStream(d.Name, other))
		}
		byStem[control.Stem(d.Name)] = d.Name
		c.definitions = append(c.definitions, d)
	}
	for i, d := range c.definitions {
		for n, input := range d.Inputs {
			if other, isTaken := byStem[control.Stem(input.Stream)]; isTaken && other != input.Stream {
				return fmt.Errorf("channels[%d]: inputs[%d]: %w", i, n, errSameStream(input.Stream, other))
			}
		}
	}
	c.channelStreams = streamsOf(c.definitions)

	return c.checkChannelLoops()
}

func errSameStream(name, channelName lb.Stream) error {
	if name == channelName {
		return fmt.Errorf("%s is the name of an earlier channel", name.Short())
	}
	return fmt.Errorf("some origins take %s for the channel %s; use - or _ in place of the dot", name.Short(), channelName.Short())
}

// read also replaces each @FILE by its address.
func (e *Channel) read() (d control.Definition, err error) {
	d.OnDemand = e.OnDemand
	d.AddSilence = e.AddSilence
	d.EqualVideoHeaders = e.EqualVideoHeaders
	d.InputTimeout = e.InputTimeout

	switch {
	case e.Name == "":
		return d, errors.New("name is missing; it is what viewers play, such as live/show")
	case len(e.Inputs) == 0:
		return d, errors.New("inputs is missing; list at least one stream, address or {file: PATH}")
	case e.InputTimeout != 0 && (e.InputTimeout < time.Second || e.InputTimeout > time.Minute):
		return d, errors.New("input_timeout: want 1s to 1m; without it, the channel learns the time for each input")
	case len(e.Inputs) > maxChannelParts:
		return d, fmt.Errorf("inputs: has %d entries, and the limit is %d", len(e.Inputs), maxChannelParts)
	case len(e.Outputs) > maxChannelParts:
		return d, fmt.Errorf("outputs: has %d entries, and the limit is %d", len(e.Outputs), maxChannelParts)
	}
	d.Name, err = lb.ParseStream(e.Name)
	if err != nil || !isPlainStream(d.Name) {
		return d, errors.New("name: want app/name or vhost/app/name, such as live/show, of letters, digits, - and _")
	}
	for i := range e.Inputs {
		input, err := e.Inputs[i].read()
		if err == nil && slices.Contains(d.Inputs, input) {
			err = errors.New("is listed twice")
		}
		if err != nil {
			return d, fmt.Errorf("inputs[%d]: %w", i, err)
		}
		d.Inputs = append(d.Inputs, input)
	}
	for i := range e.Outputs {
		output, err := readOutput(&e.Outputs[i])
		if err == nil && slices.Contains(d.Outputs, output) {
			err = errors.New("is listed twice")
		}
		if err == nil && slices.Contains(d.Inputs, channel.Input{Address: output}) {
			err = errors.New("is also an input of the channel, which makes a loop")
		}
		if err != nil {
			return d, fmt.Errorf("outputs[%d]: %w", i, err)
		}
		d.Outputs = append(d.Outputs, output)
	}
	return d, nil
}

// loginOrPort matches the start of user:password@host, user@host and host:port, but not a drive of Windows.
var loginOrPort = regexp.MustCompile(`^[^/?]+[:@][^\\]`)

var errNoScheme = errors.New("the address lacks its protocol; start it with rtsp:// for a camera, or with rtmp:// or http://")

func (e *ChannelInput) read() (input channel.Input, err error) {
	if e.File != "" {
		if strings.Contains(e.File, "://") {
			return input, errors.New("file: want a path; write an address as a plain value")
		}
		return channel.Input{File: e.File}, nil
	}
	err = expandAddress(&e.Plain)
	if err != nil {
		return input, err
	}
	isAddress := strings.Contains(e.Plain, "://")
	if !isAddress && loginOrPort.MatchString(e.Plain) {
		return input, errNoScheme
	}

	isPath := strings.HasPrefix(e.Plain, ".") || identify.TrimMediaExt(e.Plain) != e.Plain
	if isPath && !isAddress {
		return input, errors.New("write a file as {file: PATH}, and a stream without an extension")
	}
	input, err = channel.ParseInput(e.Plain)
	if err == nil && !isAddress && !isPlainStream(input.Stream) {
		err = errors.New("want the public name of one stream, such as in/main; a channel needs no key to play it")
	}
	return input, err
}

func readOutput(text *string) (channel.Address, error) {
	err := expandAddress(text)
	if err != nil {
		return channel.Address{}, err
	}
	return channel.ParseOutput(*text)
}

// expandAddress replaces @FILE. A shared configuration has none left by now.
func expandAddress(text *string) (err error) {
	if path, isInFile := strings.CutPrefix(*text, "@"); isInFile {
		*text, err = readSecretFile(path)
	}
	return err
}

// isPlainStream reports whether every protocol reads a name as it is written, and it holds no stream key.
func isPlainStream(s lb.Stream) bool {
	path := s.App + "/" + s.Name
	read, err := identify.VHosts{}.Identify(identify.Parts{Path: path})
	isReadBack := err == nil && read.Unclear == nil && read.Stream.App == s.App && read.Stream.Name == s.Name
	hasSign := strings.ContainsAny(s.VHost+path, "*,;&=%?#:@ ")
	return isReadBack && !hasSign && len(s.String()) <= maxStreamName && streamkey.Hide(path) == path
}

const maxStreamName = 255 // bytes; nginx-rtmp ignores the rest

// checkChannelLoops refuses a channel that is its own input, also through others or through this peer's ports.
func (c *Config) checkChannelLoops() error {
	reads := c.channelReads()
	for i, d := range c.definitions {
		err := checkLoop(d.Name, reads)
		if err != nil {
			return fmt.Errorf("channels[%d]: %w", i, err)
		}
	}
	return nil
}

// channelReads returns the streams that each stream is made of, by their short names.
func (c *Config) channelReads() map[string][]string {
	reads := make(map[string][]string)
	for _, d := range c.Definitions() {
		name := d.Name.Short()
		for _, input := range d.Inputs {
			stream, isOwn := c.ownStreamAt(input.Address)
			if !isOwn {
				stream = input.Stream
			}
			reads[name] = append(reads[name], stream.Short())
		}
		for _, output := range d.Outputs {
			if stream, isOwn := c.ownStreamAt(output); isOwn {
				reads[stream.Short()] = append(reads[stream.Short()], name)
			}
		}
	}
	return reads
}

func checkLoop(name lb.Stream, reads map[string][]string) error {
	loop := assign.FindLoop(name.Short(), func(stream string) []string { return reads[stream] })
	if loop != nil {
		return fmt.Errorf("makes a loop: %s", strings.Join(loop, " reads "))
	}
	return nil
}

// ownStreamAt returns the stream of an address that plainly leads to this peer.
func (c *Config) ownStreamAt(address channel.Address) (stream lb.Stream, isOwn bool) {
	u := address.URL()
	listeners := c.HTTP
	if strings.HasPrefix(u.Scheme, "rtmp") {
		listeners = c.RTMP
	}
	port := u.Port()
	if port == "" {
		port = strconv.Itoa(map[string]int{"rtmp": 1935, "rtmps": 443, "http": 80, "https": 443}[u.Scheme])
	}
	host := u.Hostname()
	addr, _ := netip.ParseAddr(host) // zero for a name
	isOwnHost := addr.IsLoopback() || host == "localhost" || (host != "" && host == c.Advertise)
	leadsTo := func(listener string) bool {
		boundHost, isOwnPort := strings.CutSuffix(listener, ":"+port)
		return isOwnPort && (boundHost == "" || boundHost == "0.0.0.0" || unbracket(boundHost) == host)
	}
	if !isOwnHost || !slices.ContainsFunc(listeners, leadsTo) {
		return stream, false
	}
	stream, err := lb.ParseStream(identify.TrimMediaExt(u.Path))
	return stream, err == nil
}

// CheckChannels returns an error if the channels do not fit the other sections and settings. Those may
// come from another source, so call it on the configuration that is about to be in force.
func (c *Config) CheckChannels() error {
	for i, d := range c.definitions {
		err := c.checkChannel(d)
		if err != nil {
			return fmt.Errorf("channels[%d]: %w", i, err)
		}
	}
	return c.checkChannelLoops()
}

func (c *Config) checkChannel(d control.Definition) error {
	isListed := func(s lb.Stream) bool {
		return s.IsZero() || s.VHost == lb.DefaultVHost || slices.Contains(c.VHosts, s.VHost)
	}
	const unlisted = "has three parts, but the section vhosts does not list the first"
	if !isListed(d.Name) {
		return fmt.Errorf("name: %s", unlisted)
	}

	for n, input := range d.Inputs {
		if !isListed(input.Stream) {
			return fmt.Errorf("inputs[%d]: %s; write an address with rtmp:// or rtsp://, and a file as {file: PATH}", n, unlisted)
		}
		if input.File == "" || !c.IsShared("channels") {
			continue
		}
		if _, _, err := c.channelFolderOf(input.File); err != nil {
			return fmt.Errorf("inputs[%d]: %w", n, err)
		}
	}
	return nil
}

// channelFolderOf splits a path into a folder of -channel-dirs and the rest.
func (c *Config) channelFolderOf(path string) (folder, rest string, err error) {
	if !filepath.IsAbs(path) {
		return "", "", errors.New("a file of the shared configuration needs an absolute path")
	}
	for _, dir := range c.ChannelDirs {
		folder, _ = filepath.Abs(dir) // without a working directory, no path is within it
		rest, err = filepath.Rel(folder, path)
		if err == nil && filepath.IsLocal(rest) {
			return folder, rest, nil
		}
	}
	return "", "", fmt.Errorf("%s is not in -channel-dirs", path)
}

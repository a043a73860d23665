package origintest

import (
	"context"
	"net"
	"net/url"
	"strings"
	"sync"

	"srsx/test/kit/mediatest"
)

const transcodedSuffix = "_ff"

// startTranscoder copies a stream until stop is called. Unlike SRS, it does not retry.
func (o *Origin) startTranscoder(tcURL string, stream streamName) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	parsed, err := url.Parse(tcURL)
	if err == nil && parsed.Port() != "" && !strings.HasSuffix(stream.name, transcodedSuffix) {
		at := mediatest.Target{Addr: net.JoinHostPort("127.0.0.1", parsed.Port()), App: stream.app, From: o.config.Host}
		running.Go(func() { _ = copyStream(ctx, at, stream.name) }) // a failure shows as a missing stream
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func copyStream(ctx context.Context, at mediatest.Target, name string) error {
	input, err := mediatest.Dial(ctx, at)
	if err != nil {
		return err
	}
	defer input.Close()
	err = input.Play(name)
	if err != nil {
		return err
	}
	output, err := mediatest.Dial(ctx, at)
	if err != nil {
		return err
	}
	defer output.Close()
	err = output.Publish(name + transcodedSuffix)
	if err != nil {
		return err
	}
	for {
		tag, err := input.NextTag()
		if err != nil {
			return err
		}
		err = output.WriteTag(tag)
		if err != nil {
			return err
		}
	}
}

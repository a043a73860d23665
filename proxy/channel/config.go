package channel

import (
	"context"
	"log/slog"

	"srsx/lb"
	"srsx/proxy/channel/camera"
	"srsx/proxy/media/splice"
)

// Source is one connection to an input.
type Source interface {
	// Next returns the next message, which the caller owns. A message without a type is ignored. Next
	// must fail when the context of the function that opened the source ends.
	Next() (splice.Message, error)
	Close() error
}

// describedSource is a source whose input has described its sound, as a camera does.
type describedSource interface {
	// AnnouncedSound returns the body of a message that shows the format of the sound to come, or nil.
	AnnouncedSound() []byte
	// LeftOut says why the source leaves out that sound, or returns the zero value.
	LeftOut() camera.Error
}

// File is the source of a file. It starts with the headers and a key frame, never ends, and does not wait
// for the clock.
type File interface {
	Source
	// MoveTo starts again, at the first key frame from a timestamp on.
	MoveTo(timestamp uint32)
}

// Sink is one connection that publishes a channel. The context of the function that opened it
// interrupts its methods.
type Sink interface {
	// Write sends messages. The sink keeps its connection open while none come.
	Write(messages []splice.Message) error
	// Unpublish announces the end of the stream. Without it, Close looks like a lost encoder, so
	// viewers wait for the next one.
	Unpublish() error
	// Close delivers what was written, and returns when the other end has let go of the stream.
	Close() error
}

// LimitedSink is a sink whose server does not take every sound. The channel leaves such sound out.
type LimitedSink interface {
	Sink
	// Refuses takes a name of package codec.
	Refuses(sound string) bool
}

// Config connects channels to the protocols. All channels of a peer can share it.
type Config struct {
	// Play opens a stream of this cluster, and Fetch a remote one.
	Play  func(ctx context.Context, stream lb.Stream) (Source, error)
	Fetch func(ctx context.Context, address Address) (Source, error)
	Loop  func(path string) (File, error)

	// Publish starts a stream of this cluster, and Push a remote one. They return when the server has
	// accepted it.
	Publish func(ctx context.Context, stream lb.Stream) (Sink, error)
	Push    func(ctx context.Context, address Address) (Sink, error)

	// AnswersEarly reports whether the origin of a stream answers a publisher before it has decided.
	AnswersEarly func(stream lb.Stream) bool
	// RunsOnlyHere reports whether it is certain that no other peer runs a channel.
	RunsOnlyHere func(ctx context.Context, stream lb.Stream) bool

	// OnSwitch must not block, or call the channel.
	OnSwitch func(name lb.Stream, s Switch)
	Log      *slog.Logger
}

func (c *Config) open(ctx context.Context, in Input) (Source, error) {
	switch {
	case in.File != "":
		return c.Loop(in.File)
	case in.Stream.IsZero():
		return c.Fetch(ctx, in.Address)
	default:
		return c.Play(ctx, in.Stream)
	}
}

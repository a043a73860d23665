package rtmp

import (
	"sync"
	"sync/atomic"
	"time"

	"srsx/proxy/transport/rtmpwire"
)

// probe asks a silent upstream for a sign of life, so that the edge need not reconnect, which would
// repeat the origin's on_play. It uses a command, because SRS answers pings only along with media.
// All origins tolerate getStreamLength, which ffmpeg sends; SRS and peers answer it.
type probe struct {
	heard   atomic.Bool // media has arrived in this interval
	pending atomic.Bool // a command awaits its reply
	stop    func()
}

const probeCommand = "getStreamLength"

func startProbe(upstream *inbox) *probe {
	stopped := make(chan struct{})
	p := &probe{stop: sync.OnceFunc(func() { close(stopped) })}
	go func() {
		command := rtmpwire.Command{Name: probeCommand, Transaction: 4, Args: []any{""}}
		for tick := time.Tick(probeInterval); ; {
			select {
			case <-stopped:
				return
			case <-tick:
				if !p.heard.Swap(false) && !p.pending.Swap(true) {
					upstream.send(command.Message(rtmpwire.CSIDCommand))
				}
			}
		}
	}()
	return p
}

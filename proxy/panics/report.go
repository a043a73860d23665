package panics

import (
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// The UDP loops belong to the process, and so do the count and the log.
var (
	count  atomic.Uint64              //nolint:gochecknoglobals // see above
	output atomic.Pointer[limitedLog] //nolint:gochecknoglobals // see above
)

// limitedLog keeps a packet that panics from flooding the log.
type limitedLog struct {
	log      *slog.Logger
	limiter  *rate.Limiter
	unlogged atomic.Int64 // since the last line
}

// SetLog sets the log for all panics of the process. Before the first call they are only counted.
func SetLog(log *slog.Logger) {
	const interval, burst = 10 * time.Second, 10
	output.Store(&limitedLog{log: log, limiter: rate.NewLimiter(rate.Every(interval), burst)})
}

// Count returns the number of panics that the process has recovered from.
func Count() uint64 { return count.Load() }

// consensusFrame matches a function that may have left the agreed state half changed.
var consensusFrame = regexp.MustCompile(`(?m)^srsx/(fsm|lb|cluster)[./]`)

// report counts and logs a panic. It must run during that panic, which is then still on the stack.
func report(value any) {
	reportedAlready := value == ErrPanic       //nolint:errorlint // Unwind passes this very value
	onPurpose := value == http.ErrAbortHandler //nolint:errorlint // as net/http compares it
	if reportedAlready || onPurpose {
		return
	}
	stack := callers()
	if consensusFrame.MatchString(stack) {
		go panic(fmt.Sprintf("%v\n\n%s", value, stack)) // on this goroutine, net/http could recover it
		select {}
	}
	count.Add(1)
	out := output.Load()
	if out == nil {
		return
	}
	if !out.limiter.Allow() {
		out.unlogged.Add(1)
		return
	}
	out.log.Error("panic recovered", "err", describe(value), "stack", stack, "unlogged", out.unlogged.Swap(0),
		"next", "run srsx debug there, and report the fault with that file")
}

// describe returns the text of the runtime's errors only. Any other value could quote a token.
func describe(value any) string {
	if err, ok := value.(runtime.Error); ok {
		return err.Error()
	}
	return fmt.Sprintf("value of type %T", value)
}

// callers returns the stack above [Recover]. debug.Stack would add arguments, such as bytes of a key.
func callers() string {
	const ownFrames, maxFrames = 4, 100
	var counters [maxFrames]uintptr
	n := runtime.Callers(ownFrames, counters[:])
	frames := runtime.CallersFrames(counters[:n])
	var text strings.Builder
	for {
		frame, more := frames.Next()
		fmt.Fprintf(&text, "%s\n\t%s:%d\n", frame.Function, frame.File, frame.Line)
		if !more {
			return text.String()
		}
	}
}

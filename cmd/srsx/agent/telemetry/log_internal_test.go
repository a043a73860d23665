package telemetry

import (
	"strings"
	"testing"
)

func TestLogTailHoldsTheLastLines(t *testing.T) {
	t.Parallel()
	var recent LogTail
	for i := range logTailLines + 3 {
		_, _ = recent.Write([]byte(strings.Repeat("x", i%7) + "\n"))
	}

	lines := strings.SplitAfter(string(recent.Text()), "\n")
	if len(lines)-1 != logTailLines || lines[0] != "xxx\n" || lines[logTailLines-1] != strings.Repeat("x", (logTailLines+2)%7)+"\n" {
		t.Errorf("%d lines from %q to %q; want the last %d in order", len(lines)-1, lines[0], lines[logTailLines-1], logTailLines)
	}
}

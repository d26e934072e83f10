package accepted

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/sysmem"
)

func TestRelayLogBoundsAFlood(t *testing.T) {
	t.Parallel()
	var child, parent bytes.Buffer
	childLog := slog.New(slog.NewJSONHandler(&child, nil))
	childLog.Warn("first", "path", "a\x1b[2Jb", "count", 3)
	child.WriteString("panic: " + strings.Repeat("x", 3*maxLogLine) + "\n")
	const flood = 5 * logBurst
	for range flood {
		childLog.Info("flood")
	}
	reportExit(childLog, errors.New("the cause"))

	failure := relayLog(&child, slog.New(slog.NewTextHandler(&parent, nil)))
	lines := strings.Split(parent.String(), "\n")
	if want := `level=WARN msg=first count=3 path="a\x1b[2Jb"`; !strings.HasSuffix(lines[0], want) {
		t.Errorf("got %q, want %q", lines[0], want)
	}
	if failure != "the cause" || len(lines) >= flood || len(lines[1]) > 2*maxLogLine {
		t.Errorf("failure %q, %d lines, the second of %d bytes", failure, len(lines), len(lines[1]))
	}
}

// This test is not parallel, because the number belongs to the process.
func TestChildrenLearnHowManyShareTheMemory(t *testing.T) {
	w := newWorld(t)
	sysmem.Divide(1)
	stdin, lifeline := io.Pipe()
	defer stdin.Close()
	go sendProcesses(lifeline, t.Context().Done())
	expect := func(want int) {
		t.Helper()
		var got int
		_, err := fmt.Fscanln(stdin, &got)
		must(t, err)
		if got != want {
			t.Errorf("%d processes, want %d", got, want)
		}
	}
	expect(1)
	added, _ := w.set.add(w.home)
	expect(2)
	w.set.drop(added)
	expect(1)
}

func FuzzParseLogLine(f *testing.F) {
	f.Add([]byte(`{"time":"x","level":"WARN","msg":"m","a":{"b":1}}`))
	f.Add([]byte("goroutine 1 [running]:"))
	f.Fuzz(func(t *testing.T, line []byte) {
		var out bytes.Buffer
		must(t, slog.NewTextHandler(&out, nil).Handle(t.Context(), parseLogLine(line)))
		if bytes.Count(out.Bytes(), []byte("\n")) != 1 || bytes.Contains(out.Bytes(), []byte("\x1b")) {
			t.Errorf("logged %q", out.Bytes())
		}
	})
}

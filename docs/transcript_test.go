package docs

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/network/discovery"
	"github.com/lockstep-sync/lockstep/internal/textdiff"
)

var record = flag.Bool("record", false, "update the tutorial transcripts and the README's terminal session")

// transcriptPage is the page whose output is recorded.
const transcriptPage = "tutorial/first-sync.md"

// TestTranscripts runs the tutorial on an 80-column terminal and through a pipe, and compares the
// full output with the recorded transcripts.
func TestTranscripts(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("sh is not installed")
	}
	for _, c := range []struct {
		name, file string
		terminal   bool
	}{{"terminal", "testdata/tutorial-terminal.txt", true}, {"pipe", "testdata/tutorial-pipe.txt", false}} {
		t.Run(c.name, func(t *testing.T) {
			if c.terminal && runtime.GOOS != "linux" {
				t.Skip("pseudo-terminals are tested only on Linux")
			}
			t.Parallel()
			got := runTranscript(t, c.terminal)
			if *record {
				if err := os.WriteFile(c.file, got, 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			want, err := os.ReadFile(c.file)
			if err != nil {
				t.Fatalf("%v; record it with: go test ./docs -run TestTranscripts -record", err)
			}
			if g, w := normalize(got), normalize(want); g != w {
				t.Errorf("%s is out of date; record it with: go test ./docs -run TestTranscripts -record\n%s", c.file,
					textdiff.Unified("recorded", "now", []byte(w), []byte(g)))
			}
		})
	}
}

// runTranscript runs the page and returns its commands and their output.
func runTranscript(t *testing.T, terminal bool) []byte {
	work := t.TempDir()
	m := &machines{work: work, path: os.Getenv("PATH"), terminal: terminal}
	defer m.stop()
	var out bytes.Buffer
	for _, s := range readPage(t, transcriptPage) {
		fmt.Fprintf(&out, "%s$ %s", s.machine, s.command)
		if s.background {
			fmt.Fprint(&out, " &")
		}
		fmt.Fprintln(&out)
		got, err := m.do(s)
		if err != nil {
			t.Fatalf("%v\n%s", err, out.Bytes())
		}
		for _, l := range got {
			l = strings.ReplaceAll(l, work, "/home")
			if terminal && len([]rune(l)) > 80 && !token.MatchString(l) {
				t.Errorf("%s$ %s: over 80 columns: %s", s.machine, s.command, l)
			}
			fmt.Fprintln(&out, l)
		}
	}
	hasNetwork := len(discovery.LocalAddresses()) > 0
	if hasNetwork {
		return out.Bytes()
	}
	return withoutLoopbackWarnings(t, out.Bytes())
}

// loopbackWarning matches what `lockstep up` adds on a machine without a network. Its line may break at any space.
var loopbackWarning = regexp.MustCompile(strings.ReplaceAll(
	`warning: this machine advertises a loopback address \(127\.0\.0\.1:\d+\)\. Other machines cannot connect to it\. `+
		`If they need to, run: lockstep config set advertise HOST:PORT lockstep restart\n`, " ", `\s+`))

// withoutLoopbackWarnings checks that each `lockstep up` has warned that there is no network. It removes those
// warnings, because the recorded transcripts show machines that have one.
func withoutLoopbackWarnings(t *testing.T, transcript []byte) []byte {
	starts := bytes.Count(transcript, []byte("$ lockstep up "))
	warnings := len(loopbackWarning.FindAll(transcript, -1))
	if warnings != starts {
		t.Errorf("%d machines started without a network, and %d warned of it:\n%s", starts, warnings, transcript)
	}
	return loopbackWarning.ReplaceAll(transcript, nil)
}

// volatile matches output that differs between runs.
var volatile = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{token, "TOKEN"},
	{regexp.MustCompile(`\bversion \d+\.\d+\.\d+\S*`), "VERSION"},
	{regexp.MustCompile(`\d{4}-\d\d-\d\d[ T]\d\d:\d\d(:\d\d)?(\.\d+)?(Z|[+-]\d\d:\d\d)?`), "TIME"},
	{regexp.MustCompile(`\b([A-Z][a-z]{2} +\d{1,2} )?\d\d:\d\d(:\d\d)?\b`), "TIME"}, // with an optional date
	{regexp.MustCompile(`(\d+\.\d+\.\d+\.\d+|\[[0-9a-f:]+\]):\d+`), "ADDR"},
	{regexp.MustCompile(`\b[0-9a-f]{8,}\b`), "HEX"},
	{regexp.MustCompile(`\b\d+(\.\d+)?(ns|µs|us|ms|s|m)\b|\b\d+ (second|minute|ms|s|min)s?( ago)?\b|\bnow\b|\bjust now\b`), "SPAN"},
	{regexp.MustCompile(` {2,}`), "  "},
}

func normalize(b []byte) string {
	s := string(b)
	for _, v := range volatile {
		s = v.pattern.ReplaceAllString(s, v.replacement)
	}
	return s
}

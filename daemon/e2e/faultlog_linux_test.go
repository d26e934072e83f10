package e2e

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// faultRound is an entry in the fault log. It describes one injected fault and its outcome.
type faultRound struct {
	Time  time.Time `json:"time"`
	Build string    `json:"build"` // commit of the binary, with "+" if the tree was modified
	Kind  string    `json:"kind"`
	Seed  uint64    `json:"seed"`
	// What gives details of the fault, such as the failpoint name.
	What string `json:"what,omitempty"`
	// Result is "ok", "missed" if the fault did not trigger, or an error message.
	Result string `json:"result"`
	// Status summarizes the output of `lockstep status` just after the fault.
	Status string  `json:"status,omitempty"`
	Took   float64 `json:"took_s"`
}

const (
	roundOK     = "ok"
	roundMissed = "missed"
)

// faultLog is an append-only file with one JSON faultRound per line.
type faultLog struct {
	path   string
	rounds []faultRound
}

// openFaultLog reads the rounds logged so far and truncates an incomplete last line.
func openFaultLog(path string) (*faultLog, error) {
	l := &faultLog{path: path}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	} else if err != nil {
		return nil, err
	}
	whole := 0
	for lines := bufio.NewReader(strings.NewReader(string(b))); ; {
		line, err := lines.ReadString('\n')
		if err != nil {
			break
		}
		var r faultRound
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			return nil, fmt.Errorf("%s: %q: %w", path, line, err)
		}
		l.rounds = append(l.rounds, r)
		whole += len(line)
	}
	if whole < len(b) {
		err = os.Truncate(path, int64(whole))
	}
	return l, err
}

func (l *faultLog) add(r faultRound) error {
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(l.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(append(line, '\n'))
	l.rounds = append(l.rounds, r)
	return errors.Join(err, f.Close())
}

// count returns the number of rounds with the given kind, details and result. An empty what
// matches all details.
func (l *faultLog) count(kind, what, result string) (n int) {
	for _, r := range l.rounds {
		if r.Kind == kind && r.Result == result && (what == "" || r.What == what) {
			n++
		}
	}
	return n
}

// table summarizes the log as a Markdown table.
func (l *faultLog) table(kinds []faultKind) string {
	var out strings.Builder
	out.WriteString("| fault | target | passed | failed | missed | median duration | most common status |\n| --- | --- | --- | --- | --- | --- | --- |\n")
	for _, k := range kinds {
		var took []float64
		said := map[string]int{}
		held, failed, missed := 0, 0, 0
		for _, r := range l.rounds {
			switch {
			case r.Kind != k.name:
				continue
			case r.Result == roundMissed:
				missed++
				continue
			case r.Result == roundOK:
				held++
			default:
				failed++
			}
			took = append(took, r.Took)
			said[r.Status]++
		}
		often := ""
		for s, n := range said {
			if n > said[often] || n == said[often] && s < often {
				often = s
			}
		}
		median := "-"
		if len(took) > 0 {
			slices.Sort(took)
			median = fmt.Sprintf("%.1f s", took[len(took)/2])
		}
		fmt.Fprintf(&out, "| %s | %d | %d | %d | %d | %s | %s |\n", k.name, k.want, held, failed, missed, median, strings.ReplaceAll(often, "|", `\|`))
	}
	return out.String()
}

// TestFaultTable prints a Markdown summary of the log in LOCKSTEP_FAULTS_LOG.
func TestFaultTable(t *testing.T) {
	path := os.Getenv("LOCKSTEP_FAULTS_LOG")
	if path == "" {
		t.Skip("set LOCKSTEP_FAULTS_LOG to the log to summarize")
	}
	l, err := openFaultLog(path)
	must(t, err)
	fmt.Print(l.table(faultKinds()))
	points, err := failpoints()
	must(t, err)
	fmt.Print("\n| failpoint | kills | missed |\n| --- | --- | --- |\n")
	for _, p := range points {
		fmt.Printf("| %s | %d | %d |\n", p, l.count("kill at a failpoint", p, roundOK), l.count("kill at a failpoint", p, roundMissed))
	}
}

func TestFaultLogGoesOn(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "log")
	l, err := openFaultLog(path)
	must(t, err)
	must(t, l.add(faultRound{Kind: "k", What: "x", Result: roundOK}))
	must(t, l.add(faultRound{Kind: "k", What: "y", Result: roundMissed}))
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteString(`{"kind":"k","res`) // Simulate a kill in the middle of a line.
	must(t, errors.Join(err, f.Close()))
	l, err = openFaultLog(path)
	must(t, err)
	must(t, l.add(faultRound{Kind: "k", What: "x", Result: "lost"}))
	l, err = openFaultLog(path)
	must(t, err)
	if len(l.rounds) != 3 || l.count("k", "", roundOK) != 1 || l.count("k", "y", roundMissed) != 1 || l.count("k", "x", "lost") != 1 {
		t.Errorf("unexpected rounds: %+v", l.rounds)
	}
}

package diff3

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// gitMerge returns the output of git merge-file and whether the merge was clean.
func gitMerge(t *testing.T, dir string, base, ours, theirs []byte) ([]byte, bool) {
	t.Helper()
	names := [3]string{filepath.Join(dir, "ours"), filepath.Join(dir, "base"), filepath.Join(dir, "theirs")}
	for i, b := range [3][]byte{ours, base, theirs} {
		if err := os.WriteFile(names[i], b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.Command("git", "merge-file", "-p", "-q", names[0], names[1], names[2])
	cmd.Dir = dir
	out, err := cmd.Output()
	var exit *exec.ExitError
	if err != nil && (!errors.As(err, &exit) || exit.ExitCode() > 127) {
		t.Fatalf("git merge-file: %v", err)
	}
	return out, err == nil
}

// generator produces random texts.
type generator struct {
	*rand.Rand
	words int // number of distinct lines
	lines int
}

func (m generator) line() string { return fmt.Sprintf("%d\n", m.IntN(m.words)) }

func (m generator) text() (out []string) {
	for range m.IntN(m.lines) {
		out = append(out, m.line())
	}
	return out
}

// edited returns a copy of in with a few small random edits.
func (m generator) edited(in []string) []string {
	out := append([]string(nil), in...)
	for range 1 + m.IntN(3) {
		at := m.IntN(len(out) + 1)
		end := min(len(out), at+m.IntN(3))
		var with []string
		for range m.IntN(3) {
			with = append(with, m.line())
		}
		out = append(append(append([]string(nil), out[:at]...), with...), out[end:]...)
	}
	return out
}

func (m generator) bytes(lines []string) []byte {
	s := strings.Join(lines, "")
	if m.IntN(4) == 0 {
		s = strings.TrimSuffix(s, "\n")
	}
	return []byte(s)
}

// Every clean merge must match Git's, and only a limited share of Git's clean merges may be
// rejected.
func TestMergeMatchesGit(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("SKIPPED: git is not installed")
	}
	for _, c := range []struct {
		words, lines int
		maxRejected  float64 // fraction of Git's clean merges
	}{{1000000, 40, 0.02}, {20, 30, 0.5}, {3, 12, 0.9}} {
		t.Run(fmt.Sprintf("%d words", c.words), func(t *testing.T) {
			t.Parallel()
			n, seed := 60, rand.Uint64()
			if os.Getenv("LOCKSTEP_LONG") != "" {
				n = 10000
			}
			dir := t.TempDir()
			m := generator{rand.New(rand.NewPCG(seed, 0)), c.words, c.lines}
			clean, left := 0, 0
			for i := range n {
				text := m.text()
				base, ours, theirs := m.bytes(text), m.bytes(m.edited(text)), m.bytes(m.edited(text))
				got, ok := Merge(base, ours, theirs)
				want, gitOK := gitMerge(t, dir, base, ours, theirs)
				switch {
				case ok && !gitOK, ok && !bytes.Equal(got, want):
					t.Errorf("seed %d, case %d: base %q, ours %q, theirs %q: got %q; git: %q, clean %v", seed, i, base, ours, theirs, got, want, gitOK)
				case ok:
					clean++
				case gitOK:
					left++
				}
			}
			t.Logf("seed %d: of %d merges %d are clean, %d only for git", seed, n, clean, left)
			if float64(left) > c.maxRejected*float64(clean+left)+5 {
				t.Errorf("seed %d: rejected %d merges that git accepts, accepted %d", seed, left, clean)
			}
		})
	}
}

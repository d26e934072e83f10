package sim

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// passedBatch is an inclusive range of seeds that passed, with the rate in scenarios per
// minute.
type passedBatch struct{ from, to, rate uint64 }

// progressFormat is the format of a line in the progress log.
const progressFormat = "seeds %d to %d held, %d a minute\n"

// progress logs passed batches so that a long run can resume. If path is empty, nothing is
// written.
type progress struct {
	path    string
	batches []passedBatch
}

func openProgress(path string) (*progress, error) {
	p := &progress{path: path}
	if path == "" {
		return p, nil
	}
	b, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for l := range strings.Lines(string(b)) {
		var h passedBatch
		if n, err := fmt.Sscanf(l, progressFormat, &h.from, &h.to, &h.rate); n == 3 && err == nil { // skip torn lines
			p.batches = append(p.batches, h)
		}
	}
	return p, nil
}

// next returns the lowest seed at or after first that has not passed yet.
func (p *progress) next(first uint64) uint64 {
	slices.SortFunc(p.batches, func(a, b passedBatch) int { return cmp.Compare(a.from, b.from) })
	for _, h := range p.batches {
		if h.from <= first && first <= h.to {
			first = h.to + 1
		}
	}
	return first
}

func (p *progress) add(h passedBatch) error {
	p.batches = append(p.batches, h)
	if p.path == "" {
		return nil
	}
	f, err := os.OpenFile(p.path, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	text := fmt.Sprintf(progressFormat, h.from, h.to, h.rate)
	if st, err := f.Stat(); err == nil && st.Size() > 0 {
		last := make([]byte, 1)
		if _, err := f.ReadAt(last, st.Size()-1); err == nil && last[0] != '\n' {
			text = "\n" + text
		}
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

func TestProgressResumes(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "log")
	for i, k := range []struct {
		torn  string // partial line left by an interrupted run
		next  uint64
		batch passedBatch
	}{
		{"", 1, passedBatch{1, 400, 900}},
		{"", 401, passedBatch{401, 800, 900}},
		{"seeds 801 to 1", 801, passedBatch{801, 1200, 900}},
		{"seeds 1201 to 1600 held, 9", 1201, passedBatch{1201, 1600, 900}},
		{"", 1601, passedBatch{2001, 2400, 900}}, // written by another run
		{"", 1601, passedBatch{1601, 2000, 900}},
		{"", 2401, passedBatch{2401, 2800, 900}},
	} {
		f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		if err == nil {
			_, err = f.WriteString(k.torn)
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		p, err := openProgress(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := p.next(1); got != k.next {
			t.Errorf("run %d begins at %d, want %d", i, got, k.next)
		}
		if err := p.add(k.batch); err != nil {
			t.Fatal(err)
		}
	}
}

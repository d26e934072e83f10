package cli

import (
	"bytes"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
)

func TestProgress(t *testing.T) {
	t.Parallel()
	now := time.Unix(0, 0)
	var out bytes.Buffer
	p := &progress{w: &out, now: func() time.Time { return now }, label: "restore", next: now.Add(lineInterval)}
	p.show(1, 4, "1 of 4 files")
	if out.Len() > 0 {
		t.Errorf("printed %q before the first interval elapsed", out.String())
	}
	for i := range 100 {
		now = now.Add(lineInterval / 10)
		p.show(int64(i), 100, "files")
	}
	p.clear()
	if got := strings.Count(out.String(), "\n"); got != 10 || strings.Contains(out.String(), "\r") || !strings.Contains(out.String(), "restore: 9% files\n") {
		t.Errorf("plain lines %q", out.String())
	}

	out.Reset()
	p = &progress{w: &out, now: func() time.Time { return now }, term: true, label: "restore"}
	p.show(1, 2, strings.Repeat("ä", 100))
	p.clear()
	p.clear()
	want := "\r\x1b[Krestore:  50% [############............] " + strings.Repeat("ä", 37) + "…\r\x1b[K"
	if got := out.String(); got != want {
		t.Errorf("bar %q, want %q", got, want)
	}
}

func TestRestoreShowsProgress(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	text := strings.Repeat("x", 1<<20)
	w.serveTree("", []treeEntry{{"f", "file", "0644", text}})
	start := w.Now()
	var passed atomic.Int64
	w.Now = func() time.Time { return start.Add(time.Duration(passed.Load())) }
	w.fake.OnCat = func(_ control.CatRequest, start func(control.CatInfo) io.Writer) error {
		out := start(control.CatInfo{Size: int64(len(text))})
		passed.Store(int64(lineInterval))
		_, err := io.WriteString(out, text[:len(text)/2])
		if err == nil {
			_, err = io.WriteString(out, text[len(text)/2:])
		}
		return err
	}
	w.run(t, 0, "restore", "docs@7", "--to", t.TempDir())
	if got, want := w.err.String(), "restore: 47% 0/1 files, 512 KiB/1.0 MiB\n"; got != want {
		t.Errorf("stderr %q, want %q", got, want)
	}
}

package output

import (
	"os"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

func TestProgressIsSuppressed(t *testing.T) {
	t.Parallel()
	r, pipe, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer pipe.Close()
	ptmx, tty, err := testutil.OpenTerminal(80)
	if err != nil {
		t.Skipf("no pseudo-terminal: %v", err)
	}
	defer ptmx.Close()
	defer tty.Close()
	for name, change := range map[string]func(*Printer){
		"":          func(*Printer) {},
		"--json":    func(p *Printer) { p.JSON = true },
		"stdin":     func(p *Printer) { p.Stdin = r },
		"stdout":    func(p *Printer) { p.Stdout = pipe },
		"stderr":    func(p *Printer) { p.Stderr = pipe },
		"TERM=dumb": func(p *Printer) { p.Getenv = func(string) string { return "dumb" } },
	} {
		p := &Printer{Stdin: tty, Stdout: tty, Stderr: tty, Getenv: func(string) string { return "" }}
		change(p)
		if p.ShowsProgress() != (name == "") {
			t.Errorf("%q: showsProgress() = %v", name, p.ShowsProgress())
		}
	}
}

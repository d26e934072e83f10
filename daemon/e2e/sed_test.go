package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/control"
	"github.com/lockstep-sync/lockstep/internal/testutil/harness"
)

// sed edits the files numbered from through to-1 in place, in batches.
func sed(ctx context.Context, n *harness.Node, script string, from, to int) error {
	for from < to {
		args := []string{"-i", script}
		for ; from < to && len(args) < 1000; from++ {
			args = append(args, fmt.Sprintf("%04d", from))
		}
		if _, err := program(ctx, at(n, "d"), "sed", args...); err != nil {
			return err
		}
	}
	return nil
}

// One node runs sed -i on all files while another edits half of them. The trees must converge
// and preserve both edits. A file conflicts exactly when both edits started from the same
// version, which is always the case during a partition.
func TestSedOnTwoNodes(t *testing.T) {
	needs(t, "sed")
	t.Parallel()
	files := count(100, 5000)
	for _, apart := range []bool{true, false} {
		t.Run(fmt.Sprintf("partitioned=%v", apart), func(t *testing.T) {
			t.Parallel()
			ctx := within(t, 2*time.Minute+time.Duration(files)*100*time.Millisecond)
			c := shared(t, ctx, 3)
			a, b := c.Nodes[0], c.Nodes[1]
			for i := range files {
				writeFile(t, a, fmt.Sprintf("d/%04d", i), fmt.Appendf(nil, "file %d\nhas a colour\nand an end\n", i))
			}
			everywhere(t, ctx, c, a)
			settled(t, ctx, c)
			if apart {
				cut(t, b, harness.Reset)
			}
			theirs := make(chan error, 1)
			go func() { theirs <- sed(ctx, b, "s/an end/another end/", 0, files/2) }()
			must(t, sed(ctx, a, "s/colour/color/", 0, files))
			must(t, <-theirs)
			if apart {
				lockstep(t, ctx, a, 0, "wait", folderName)
				must(t, harness.Until(ctx, "b to see its own edits", func() error {
					f, err := b.Folder(ctx, folderName)
					if err == nil && f.LocalChanges < files/2 {
						err = fmt.Errorf("%d local changes", f.LocalChanges)
					}
					return err
				}))
				b.Heal()
			}
			for _, n := range c.Nodes {
				lockstep(t, ctx, n, 0, "wait", folderName, "--all", "--timeout", "10m")
			}
			must(t, c.WaitEqual(ctx))
			settled(t, ctx, c)
			must(t, c.WaitEqual(ctx))
			bothEdits(t, ctx, c, files, apart)
		})
	}
}

func bothEdits(t *testing.T, ctx context.Context, c *harness.Cluster, files int, apart bool) {
	t.Helper()
	copies := make(map[string]string)
	for _, k := range conflicts(t, ctx, c.Nodes[2], "--all") {
		if copies[k.Path] != "" || k.CopyPath == "" {
			t.Errorf("a second conflict, or one without a copy: %+v", k)
		}
		copies[k.Path] = k.CopyPath
	}
	read := func(p string) string {
		text, err := os.ReadFile(at(c.Nodes[2], p))
		must(t, err)
		return string(text)
	}
	overtaken := 0
	for i := range files {
		p := fmt.Sprintf("d/%04d", i)
		text := read(p)
		both := strings.Contains(text, "a color\n") && (i >= files/2 || strings.Contains(text, "another end"))
		if !apart && !both && copies[p] == "" && i < files/2 {
			was := fmt.Sprintf("file %d\nhas a colour\nand an end\n", i)
			one, other := strings.Replace(was, "an end", "another end", 1), strings.Replace(was, "colour", "color", 1)
			if text != one {
				one, other = other, one
			}
			if text == one && slices.ContainsFunc(versions(t, ctx, c.Nodes[2], p), func(v control.LogVersion) bool { return v.Content == hexSum([]byte(other)) }) {
				overtaken++ // sed read the file before the other edit arrived and then overwrote it.
				continue
			}
		}
		switch copied := copies[p]; {
		case both != (copied == ""), apart && (i < files/2) != (copied != ""):
			t.Errorf("%s has content %q and conflict copy %q", p, text, copied)
		case copied != "":
			if all := text + read(copied); !strings.Contains(all, "a color\n") || !strings.Contains(all, "another end") {
				t.Errorf("%s and its conflict copy are missing an edit: %q", p, all)
			}
		}
	}
	if overtaken > max(2, files/50) {
		t.Errorf("in %d files one edit overwrote the other without a conflict", overtaken)
	}
	names, err := filepath.Glob(at(c.Nodes[2], "d/*"))
	must(t, err)
	if len(names) != files+len(copies) {
		t.Errorf("%d files, want %d and %d copies", len(names), files, len(copies))
	}
	t.Logf("%d files, %d conflicts", files, len(copies))
}

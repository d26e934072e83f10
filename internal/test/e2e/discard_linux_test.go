package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/lockstep-sync/lockstep/internal/test/harness"
	"github.com/lockstep-sync/lockstep/internal/test/testutil"
)

// discard runs a script in a transaction on b, which then fails.
func (p metadataPair) discard(path, script string) {
	p.t.Helper()
	lockstep(p.t, p.ctx, p.b, 1, commitArgs(path, "fails", script+"; false")...)
}

// checkHead checks that no revision after want has changed the folder.
func (p metadataPair) checkHead(want uint64) {
	p.t.Helper()
	p.change(p.b, ":")
	if later := published(p.t, p.ctx, p.b, want); len(later) > 0 {
		p.t.Errorf("the head moved from revision %d: %+v", want, later)
	}
}

func TestDiscardKeepsLocalMetadata(t *testing.T) {
	testutil.SkipUnlessExtended(t)
	requireRoot(t)
	requirePrograms(t, "setfacl")
	p := newMetadataPair(t)
	const state = "cat m/f; getfacl -n m/f"
	rev := p.change(p.b, "mkdir m; echo 1 >m/f; chown 61001:61003 m/f; chmod 600 m/f; setfacl -m u:61002:rw m/f")
	want := p.output(p.b, state)
	p.discard("m", "echo 2 >>m/f")
	p.check(p.b, state, want)

	for _, point := range []string{"folder/reverting", "pull/journaled"} {
		must(t, p.b.Kill())
		must(t, p.b.Start(p.ctx, "LOCKSTEP_FAILPOINTS="+point+"=kill"))
		_, _ = p.b.Run(p.ctx, commitArgs("m", "crashes", "echo 3 >m/f; false")...)
		_ = p.b.Kill()
		must(t, p.b.Start(p.ctx))
		p.checkHead(rev)
		p.check(p.b, state, want)
	}

	lockstep(t, p.ctx, p.b, 0, "folder", "set", folderName, "mode=receive")
	p.output(p.b, "echo 4 >m/f")
	lockstep(t, p.ctx, p.b, 0, "folder", "revert", folderName)
	p.checkHead(rev)
	p.check(p.b, state, want)
	p.check(p.b, "sort .lockstep/reverted/*/m/f", "1 2 3 3 4")
}

func TestDiscardLeavesIntactFilesInPlace(t *testing.T) {
	p := newMetadataPair(t)
	const state = "stat -c %i:%a@%y k/f"
	rev := p.change(p.a, "mkdir k; echo 1 >k/f")
	want := p.output(p.b, state)
	p.discard("k", "touch k/f; chmod 600 k/f")
	p.check(p.b, state, want)
	p.checkHead(rev)
}

func TestDiscardInReadOnlyDirectories(t *testing.T) {
	p := newMetadataPair(t, func(o *harness.Options) {
		if os.Geteuid() == 0 {
			must(t, errors.Join(os.Chmod(filepath.Dir(binary), 0o755), os.Chmod(o.Dir, 0o755)))
			o.UID = nobody
		}
	})
	lockstep(t, p.ctx, p.b, 0, commitArgs("s", "setup", "mkdir -p s/old s/closed; echo 1 | tee s/old/f s/closed/f; chmod 555 s/old")...)
	rev := p.change(p.b, ":")
	p.discard("s", "cd s; mkdir ro; echo 2 | tee ro/f old/f closed/f; chmod 555 ro; chmod 0 closed/f closed")
	if p.check(p.b, "ls s; cat s/*/f; stat -c %a s/old", "closed old 1 1 555"); !t.Failed() {
		p.checkHead(rev)
		p.change(p.b, "chmod 755 s/old")
	}
}

func TestDiscardErrorBlocksOnlyItsSubtree(t *testing.T) {
	p := newMetadataPair(t)
	p.change(p.b, "mkdir s; echo 1 >s/f; touch .lockstep/reverted")
	var command sync.WaitGroup
	command.Go(func() { _, _ = p.b.Run(p.ctx, commitArgs("s", "fails", "echo 2 >s/f; false")...) })
	waitBlocked(t, p.b, "s")
	lockstep(t, p.ctx, p.b, 1, "wait", folderName)
	p.output(p.b, "echo 3 >outside")
	waitText(t, p.ctx, treePath(p.a, "outside"), "3")
	p.change(p.b, "rm .lockstep/reverted")
	command.Wait()
	p.check(p.a, "cat s/f", "1")
	p.check(p.b, "cat s/f .lockstep/reverted/*/s/f", "1 2")
}

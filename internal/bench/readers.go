package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/network/transport"
	"github.com/lockstep-sync/lockstep/daemon/share/protocol"
	"github.com/lockstep-sync/lockstep/internal/test/harness"
)

const (
	readerCount = 200
	// readerFiles is the number of files that the folder has when it is shared.
	readerFiles = 1000
	readerEdits = 20
	// An edit is a new file of readerEditBytes, which is one chunk. Its name starts with readerEditPrefix.
	readerEditBytes  = 4096
	readerEditPrefix = "edit-"
)

// readersScenario returns W20, in which one member delivers edits to many guests.
func readersScenario() scenario {
	return scenario{
		name: "readers", workloads: []string{"W20"}, tools: []string{"lockstep"}, onRequest: true,
		prepare: needSocketCounters,
		start: func(ctx context.Context, b *bench, dir string) (session, error) {
			return lockstepTool{}.start(ctx, b, dir, 1)
		},
		steps: []func(context.Context, *runner) error{serveReaders},
	}
}

// audience is a set of guests that run in this process and only speak the guest protocol.
type audience struct {
	r      *runner
	member *harness.Node
	size   int
	// received gets the content of each edit, once from each reader.
	received chan []byte
	// fail ends the workload when a reader has failed.
	fail    context.CancelCauseFunc
	running sync.WaitGroup
}

func serveReaders(ctx context.Context, r *runner) error {
	ctx, cancel := context.WithTimeoutCause(ctx, r.b.limit, errTimeLimit)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	s := r.s.(*lockstepSession)
	a := &audience{r: r, member: s.c.Nodes[0], size: r.b.scaleCount(readerCount), received: make(chan []byte), fail: fail}
	defer a.running.Wait()
	defer fail(nil)

	err := writeRandomTree(a.member.Tree, "readers", r.b.scaleCount(readerFiles), readerEditBytes, func(string, []byte) error { return nil })
	if err != nil {
		return err
	}
	// Each reader downloads this as it joins, which shows that it has caught up and opens the connection
	// on which it reads. If all connected at once, the member's limit on handshakes would turn some away.
	warmup, err := a.edit("warmup")
	if err != nil {
		return err
	}
	if err := s.run(ctx, "", nil, s.binary, "--home", a.member.Home, "wait"); err != nil {
		return err
	}
	for i := range a.size {
		if err := a.join(ctx, fmt.Sprint("reader", i)); err != nil {
			return fmt.Errorf("add reader %d: %w", i, err)
		}
		if err := a.await(ctx, warmup, 1); err != nil {
			return err
		}
	}
	if err := errors.Join(r.waitQuiet(ctx), syncFS(r.b.fs)); err != nil {
		return err
	}
	return a.measure(ctx)
}

// measure makes a series of edits and records their cost.
func (a *audience) measure(ctx context.Context) error {
	r := a.r
	var ms []float64
	busy, err := r.measureLoad(ctx, a.member, func() error {
		for i := range r.b.scaleCount(readerEdits) {
			took, err := a.deliver(ctx, fmt.Sprint(i))
			if err != nil {
				return err
			}
			ms = append(ms, took.Seconds()*1000)
			if err := pause(ctx, trialPeriod); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	edits := float64(len(ms))
	suffix := fmt.Sprintf(", %d readers", a.size)
	r.add("W20", "edit to all, p50"+suffix, "ms", median(ms))
	r.add("W20", "edit to all, max"+suffix, "ms", slices.Max(ms))
	r.add("W20", "member CPU per edit"+suffix, "ms", busy.leaderCPU*1000/edits)
	if busy.sentErr != nil {
		r.addFailure("W20", "member sent per edit"+suffix, "kB", busy.sentErr)
	} else {
		r.add("W20", "member sent per edit"+suffix, "kB", busy.leaderSent/1e3/edits)
	}
	if r.b.isolated {
		r.add("W20", "wire per edit"+suffix, "kB", busy.loopback/1e3/edits)
	}
	r.add("W20", "member peak RSS"+suffix, "MB", float64(r.s.used()[0].peak)/1e6)
	return nil
}

// join shares the folder with a new reader, which follows it until ctx is done.
func (a *audience) join(ctx context.Context, name string) error {
	invitation, err := api.OpShareAdd.Call(ctx, a.member.Client(), api.ShareAddRequest{Folder: folderName, Name: name})
	if err != nil {
		return err
	}
	token, err := protocol.ParseToken(invitation.Token)
	if err != nil {
		return err
	}
	key, err := transport.NewIdentity()
	if err != nil {
		return err
	}
	client, err := protocol.Dial(ctx, key, token.Members)
	if err != nil {
		return err
	}
	if _, err := client.Accept(ctx, token.Secret); err != nil {
		return errors.Join(err, client.Close())
	}
	a.running.Go(func() {
		defer client.Close()
		a.fail(fmt.Errorf("%s: %w", name, a.follow(ctx, client)))
	})
	return nil
}

// follow takes the whole feed, and downloads the edits in it.
func (a *audience) follow(ctx context.Context, owner protocol.Owner) error {
	seen := map[string]bool{}
	return owner.Follow(ctx, protocol.Cursor{}, func(item protocol.Item) error {
		if item.Batch == nil {
			return nil
		}
		for _, v := range item.Batch.Versions {
			isEdit := strings.HasPrefix(v.Value.Name, readerEditPrefix) && v.Value.Size == readerEditBytes
			if !isEdit || seen[v.Value.Name] {
				continue
			}
			seen[v.Value.Name] = true
			if err := a.download(ctx, owner, protocol.VersionRef{Entry: v.Entry, Version: v.Version}); err != nil {
				return err
			}
		}
		return nil
	})
}

func (a *audience) download(ctx context.Context, owner protocol.Owner, edit protocol.VersionRef) error {
	var content []byte
	err := owner.Read(ctx, []protocol.Part{{Of: edit}}, func(_ int, data []byte) error {
		content = bytes.Clone(data)
		return nil
	})
	if err != nil {
		return err
	}
	select {
	case a.received <- content:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// deliver makes an edit on the member, and returns the time until the last reader has its content.
func (a *audience) deliver(ctx context.Context, name string) (time.Duration, error) {
	start := time.Now()
	content, err := a.edit(name)
	if err != nil {
		return 0, err
	}
	if err := a.await(ctx, content, a.size); err != nil {
		return 0, fmt.Errorf("deliver edit %s: %w", name, err)
	}
	return time.Since(start), nil
}

// edit writes a new file on the member, and returns its content.
func (a *audience) edit(name string) ([]byte, error) {
	content := make([]byte, readerEditBytes)
	_, _ = rand.Read(content) // never fails
	return content, os.WriteFile(a.r.path(0, readerEditPrefix+name), content, 0o644)
}

// await waits until the given number of readers have downloaded content.
func (a *audience) await(ctx context.Context, content []byte, readers int) error {
	for range readers {
		select {
		case got := <-a.received:
			if !bytes.Equal(got, content) {
				return errors.New("a reader got the wrong content")
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

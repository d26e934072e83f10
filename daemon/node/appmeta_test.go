package node

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/internal/kv"
)

func TestPurgeDeletesChecksumAndProperties(t *testing.T) {
	f := newAppFixture(t)
	app := f.addApp("samira", "phone")
	const checksum = "OC-Checksum: SHA1:a9993e364706816aba3e25717850c26c9cd0d89d"
	app.ask(201, "PUT", filesRoot+"kept", "abc", checksum, "X-OC-Ctime: 5")
	app.ask(201, "PUT", filesRoot+"docs/purged", "abc", checksum, "X-OC-Ctime: 5")
	app.ask(204, "DELETE", filesRoot+"docs/purged", "")
	count := func(prefix string) (n int) {
		it, err := f.n.local.KV().Iter([]byte(prefix), kv.PrefixEnd([]byte(prefix)))
		f.must(err)
		defer it.Close()
		for it.Next() {
			n++
		}
		return n
	}
	if got := count("Xp"); got != 2 {
		t.Fatalf("%d files have properties, want 2", got)
	}
	_, err := api.OpPurge.Call(f.ctx, api.NewClient(string(f.n.home)), api.PurgeRequest{Target: docs("purged")})
	f.must(err)

	ctx, cancel := context.WithCancel(f.ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { accessOptionsOf(f.n).AppMeta.Run(ctx) })
	for count("Xp") > 1 {
		f.must(f.ctx.Err())
		time.Sleep(20 * time.Millisecond)
	}
	it, err := f.n.local.KV().Iter([]byte("Xs"), kv.PrefixEnd([]byte("Xs")))
	f.must(err)
	defer it.Close()
	copies := 0
	for it.Next() {
		if string(it.Value()[:4]) == "\xa9\x99\x3e\x36" {
			copies++
		}
	}
	if copies != 1 || count("Xp") != 1 {
		t.Errorf("%d folders have the checksum and %d files have properties, want one each", copies, count("Xp"))
	}
}

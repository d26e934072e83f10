package peers

import (
	"bytes"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Overlapping reads are counted once, and idle time is not counted.
func TestRateMeter(t *testing.T) {
	t.Parallel()
	var f rateMeter
	started := time.Now()
	at := func(d time.Duration) time.Time { return started.Add(d) }
	f.startRead(at(0))
	f.startRead(at(10 * time.Millisecond))
	f.finishRead(at(20*time.Millisecond), 1<<20)
	f.finishRead(at(40*time.Millisecond), 1<<20) // 40 ms for 2 MiB so far
	if got := f.advertised(nil); got != 0 {
		t.Errorf("after 2 MiB: rate = %d, want 0", got)
	}
	f.startRead(at(time.Hour))
	f.finishRead(at(time.Hour+40*time.Millisecond), 2<<20)
	if got := f.advertised(nil); got < 50<<20-1 || got > 50<<20 {
		t.Errorf("4 MiB in 80 ms: rate = %d, want 50 MiB/s", got)
	}
	limit := newDownload(1 << 20)
	if got := f.advertised(limit); got != 1<<20 {
		t.Errorf("rate = %d, want the limit of 1 MiB/s", got)
	}
	f.startRead(at(2 * time.Hour))
	f.finishRead(at(2*time.Hour+2*time.Second), 1000) // the window ends by time
	if got := f.advertised(limit); got != 500 {
		t.Errorf("1000 bytes in 2 s: rate = %d, want 500", got)
	}
}

// On a distant link, small responses arrive in bursts that take hardly any time to read.
func TestLowRateRisesBeforeTheWindowEnds(t *testing.T) {
	t.Parallel()
	var f rateMeter
	now := time.Now()
	read := func(n int, took time.Duration) {
		f.startRead(now)
		f.finishRead(now.Add(took), n)
		now = now.Add(took + 600*time.Millisecond)
	}
	read(50_000, time.Second)
	read(1000, time.Microsecond)
	if got := f.advertised(nil); got != 50_000 {
		t.Errorf("after a short read: rate = %d, want it unchanged", got)
	}
	read(250_000, 100*time.Millisecond)
	read(250_000, 100*time.Millisecond)
	if got := f.advertised(nil); got != 501_000 {
		t.Errorf("after two bursts: rate = %d, want 501000", got)
	}
}

// Compressible data is compressed on slow links and under an upload limit. Random data never
// is.
func TestAdaptiveCompression(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("pull.go")
	if err != nil {
		t.Fatal(err)
	}
	text = bytes.Repeat(text, 64<<10/len(text)+1)[:64<<10]
	random := make([]byte, 64<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	_, _ = chunks.Compress(text)          // create the shared encoder outside the synctest bubble
	synctest.Test(t, func(t *testing.T) { // with fake time, only explicit samples have a cost
		var s compressor
		const fast, slow, unknown = 1 << 30, 10 << 20, 0
		s.addSample(300*time.Microsecond*8, 8*64<<10, 8*40<<10)
		s.nextProbe.Store(time.Now().Add(time.Hour).UnixNano())
		for name, c := range map[string]struct {
			data   []byte
			always bool
			rate   int64
			want   bool
		}{
			"text, slow link":    {text, false, slow, true},
			"text, fast link":    {text, false, fast, false},
			"text, unknown link": {text, false, unknown, false},
			"text, limit":        {text, true, unknown, true},
			"random, slow link":  {random, false, slow, false},
			"random, limit":      {random, true, unknown, false},
			"short random":       {random[:100], false, slow, false},
		} {
			cost := s.cost.Load()
			if _, got := s.compress(c.data, c.always, c.rate); got != c.want {
				t.Errorf("%s: %v, want %v", name, got, c.want)
			}
			s.cost.Store(cost)
			s.nextProbe.Store(time.Now().Add(time.Hour).UnixNano())
		}
		// Compression that saves nothing is not worthwhile even on a slow link.
		for range 8 {
			s.addSample(time.Millisecond, 64<<10, 0)
		}
		if s.worthwhile(slow) {
			t.Error("worthwhile = true although nothing was saved")
		}
		// Occasional probes detect when that changes.
		if _, got := s.compress(text, false, fast); got {
			t.Error("probed before the interval had passed")
		}
		time.Sleep(2 * time.Hour)
		if _, got := s.compress(text, false, fast); !got {
			t.Error("did not probe after the interval")
		}
	})
}

// A peer compresses text once it knows that the link is slow.
func TestPullOverASlowLink(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("pull.go")
	if err != nil {
		t.Fatal(err)
	}
	const size, n = 32 << 10, 48
	text = bytes.Repeat(text, size/len(text)+2)
	objects := make([][]byte, n)
	for i := range objects {
		objects[i] = append([]byte{byte(i)}, text[i:i+size-1]...)
	}
	m := &members{}
	a, b := start(t, m, func(o *Options) { o.LimitDown = 128 << 10 }), start(t, m)
	// Fix the cost and keep the window from ending, so that machine load cannot affect the
	// result.
	b.compressor.cost.Store(1000)
	b.compressor.addSample(0, -n*size, 0)
	waitOnline(t, a, b)
	mustPull(t, a, nil, b.backend.put(objects...))
	if got := a.Traffic(id.Folder{1}).Received; got > n*size*6/10 {
		t.Errorf("received %d bytes for %d of text", got, n*size)
	}
}

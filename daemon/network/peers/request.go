package peers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"net/http"
	"net/http/httptrace"
	"strconv"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/meta/entry"
)

var (
	errSuperseded = errors.New("request superseded by one to another peer")
	errStalled    = errors.New("timed out waiting for data from the peer")
)

// send performs one request of a pull. It sets all result fields of f except err.
func (l *pull) send(ctx context.Context, f *request, to *source) error {
	leave, err := l.awaitTurn(ctx, to, f.width)
	if err != nil {
		return err
	}
	defer leave()
	if down := l.objects.down.throttle(); down != nil && !l.backup {
		if err := down.turns.Acquire(ctx, 1); err != nil {
			return context.Cause(ctx)
		}
		defer down.turns.Release(1)
	}
	if err := l.awaitTopUp(ctx, f); err != nil {
		return err
	}
	client := l.objects.bulk
	if l.small {
		client = l.objects.streams
	}
	want := make([]Want, len(f.index))
	for k, i := range f.index {
		want[k] = l.want[i]
	}
	flow := Flow{Folder: l.folder, Node: to.node, Background: l.rank.priority == Background}
	end := l.objects.flows.begin(Transfer{flow, want[0].Entry})
	defer end(0)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// The watchdog runs only while waiting for the peer, not for memory or the got callback.
	watchdog := time.AfterFunc(l.objects.stallAfter, func() { cancel(errStalled) })
	defer watchdog.Stop()
	// Connecting through a relay takes several round trips and has its own timeout.
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { watchdog.Stop() },
		GotConn: func(httptrace.GotConnInfo) {
			f.sentAt.Store(time.Now().UnixNano()) // a handshake says nothing about the rate
			watchdog.Reset(l.objects.stallAfter)
		},
	})

	body := encodeWants(want)
	now := time.Now().UnixNano()
	f.sentAt.Store(now)
	f.waiting.Store(now)
	resp, err := post(ctx, client, to.node, objectsPath+l.query(to, want[0].Entry), bytes.NewReader(body))
	f.waiting.Store(0)
	if err != nil {
		return fmt.Errorf("ask machine %s for objects: %w", to.node.Short(), cause(ctx, err))
	}
	defer resp.Body.Close()
	watchdog.Stop()
	l.meter.sent.Add(uint64(len(body)) + requestOverhead)
	l.meter.received.Add(requestOverhead)
	if resp.StatusCode == http.StatusLocked {
		return ErrPaused
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("ask machine %s for objects: %w", to.node.Short(), statusError(resp))
	}
	r := &watchedReader{
		r: resp.Body, ctx: ctx, f: f, in: &to.in, watchdog: watchdog, timeout: l.objects.stallAfter,
		count: &l.meter.received, down: l.objects.down,
	}
	if err := l.receive(ctx, f, newFrameReader(r, want), r); err != nil {
		return fmt.Errorf("receive objects from machine %s: %w", to.node.Short(), cause(ctx, err))
	}
	return nil
}

// awaitTurn waits until a request may be sent. Unless it fails, the caller must call leave afterwards.
func (l *pull) awaitTurn(ctx context.Context, to *source, width func() int) (leave func(), err error) {
	if !l.backup {
		return to.line.enter(ctx, l.rank, l.small, width)
	}
	// A slow backup must not delay other pulls.
	if err := l.objects.backupSlots.Acquire(ctx, 1); err != nil {
		return nil, context.Cause(ctx)
	}
	return func() { l.objects.backupSlots.Release(1) }, nil
}

// awaitTopUp lets the scheduler give a request its final size.
func (l *pull) awaitTopUp(ctx context.Context, f *request) error {
	if f.toppedUp == nil {
		return nil
	}
	select {
	case l.turns <- f:
		<-f.toppedUp
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// query returns the URL query for an object request that begins with a part of file e.
func (l *pull) query(to *source, e entry.ID) string {
	q := "?folder=" + l.folder.String() + "&" + soonQuery
	if l.backup {
		q += "&" + backupQuery
	}
	if l.rank.priority == Background {
		q += "&" + backgroundQuery
	}
	if e != entry.Root {
		q += "&" + entryQuery + "=" + e.String()
	}
	if rate := to.in.advertised(l.objects.down.throttle()); rate > 0 {
		q += "&" + rateQuery + "=" + strconv.FormatInt(rate, 10)
	}
	return q
}

// receive processes all frames of a response.
func (l *pull) receive(ctx context.Context, f *request, frames *frameReader, r io.Reader) error {
	for {
		h, err := frames.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		i := f.index[h.index]
		switch h.state {
		case frameMissing:
			f.missing = append(f.missing, i)
			continue
		case frameSoon:
			f.soon = append(f.soon, i)
			continue
		case frameFailed:
			f.tried = append(f.tried, i)
			continue
		}
		corrupt, err := l.receiveObject(ctx, i, h, r)
		if err != nil {
			return err
		}
		if corrupt == nil {
			l.meter.sources.record(l.members[f.member].source.node)
		} else {
			l.objects.log.Warn("peer sent a corrupt object", "node", l.members[f.member].source.node, "err", corrupt)
			f.tried = append(f.tried, i)
			f.corrupt++
			continue
		}
		f.received++
	}
	// Read to EOF to detect trailing data and allow reuse of the connection.
	switch n, err := r.Read(make([]byte, 1)); {
	case n != 0:
		return fmt.Errorf("%w: bytes after the last object", errFrame)
	case err != io.EOF:
		return err
	}
	return nil
}

// receiveObject reads, verifies and delivers one object. If verification fails, it discards the
// data and returns the reason in corrupt.
func (l *pull) receiveObject(ctx context.Context, i int, h frame, r io.Reader) (corrupt, err error) {
	w := l.want[i]
	need := int64(h.size)
	if h.state == frameZstd {
		need += int64(w.maxLen())
	}
	if err := l.objects.memory.Acquire(ctx, need); err != nil {
		return nil, err
	}
	defer l.objects.memory.Release(need)
	stored := getBuffer(h.size)
	defer putBuffer(stored)
	if _, err := io.ReadFull(r, *stored); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	if l.state[i].Load() != wantOpen {
		return nil, nil // another peer was faster
	}
	var plain []byte
	if h.state == frameZstd {
		b := getBuffer(w.maxLen())
		defer putBuffer(b)
		plain = *b
	}
	data, corrupt := l.objects.decode(w.Kind, w.ID, *stored, h.state == frameZstd, w.Len, plain)
	if corrupt != nil {
		return corrupt, nil
	}
	if !l.state[i].CompareAndSwap(wantOpen, wantClaimed) {
		return nil, nil
	}
	object := Object{Data: data}
	if h.state == frameZstd {
		object.Compressed = *stored
	}
	if err := l.got(i, object); err != nil {
		l.cancel(err)
		return nil, err
	}
	l.state[i].Store(wantDone)
	l.meter.delivered(w)
	return nil, nil
}

// A watchedReader reads a response body. It detects stalls, measures throughput and applies the
// download limit.
type watchedReader struct {
	r        io.Reader
	ctx      context.Context
	f        *request
	in       *rateMeter
	watchdog *time.Timer
	timeout  time.Duration
	count    interface{ Add(uint64) uint64 }
	down     Limit
}

func (w *watchedReader) Read(b []byte) (int, error) {
	down := w.down.throttle()
	if down != nil {
		b = b[:min(len(b), down.piece)]
	}
	w.watchdog.Reset(w.timeout)
	now := time.Now()
	w.f.waiting.Store(now.UnixNano())
	w.in.startRead(now)
	n, err := w.r.Read(b)
	w.in.finishRead(time.Now(), n)
	w.watchdog.Stop()
	w.f.waiting.Store(0)
	w.count.Add(uint64(n))
	w.f.bytes.Add(int64(n))
	if n > 0 {
		w.in.heard.Store(time.Now().UnixNano())
		NoteProgress(w.ctx)
	}
	if werr := down.wait(w.ctx, n); werr != nil {
		return n, werr
	}
	return n, err
}

// cause returns the reason why ctx was canceled, or err if it was not.
func cause(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

const (
	minBuffer = 12 // 4 KiB
	maxBuffer = 22 // 4 MiB
)

// buffers has one pool for each power-of-two size.
var buffers [maxBuffer - minBuffer + 1]sync.Pool

// sizeClass returns the index of the smallest pool whose buffers fit n bytes.
func sizeClass(n int) int {
	if n <= 1<<minBuffer {
		return 0
	}
	return bits.Len(uint(n-1)) - minBuffer
}

// getBuffer returns an uninitialized buffer of n bytes. n must not exceed 4 MiB.
func getBuffer(n int) *[]byte {
	c := sizeClass(n)
	if b, ok := buffers[c].Get().(*[]byte); ok {
		*b = (*b)[:n]
		return b
	}
	b := make([]byte, 1<<(c+minBuffer))[:n]
	return &b
}

func putBuffer(b *[]byte) { buffers[sizeClass(cap(*b))].Put(b) }

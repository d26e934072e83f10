package server_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/reason"
	"github.com/lockstep-sync/lockstep/daemon/api/server"
	"github.com/lockstep-sync/lockstep/daemon/api/summary"
	"github.com/lockstep-sync/lockstep/daemon/api/wire"
)

// home returns a temporary home directory. Its path is shorter than t.TempDir's, so that it can
// hold a socket.
func home(t *testing.T) string {
	t.Helper()
	h, err := os.MkdirTemp("", "ls")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(h) })
	return h
}

// serve serves handlers on the socket of home until the test ends.
func serve(t *testing.T, home string, handlers api.Handlers) {
	t.Helper()
	l, err := wire.Listen(home)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- server.New(handlers, slog.New(slog.DiscardHandler)).Run(t.Context(), l) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Errorf("control server: %v", err)
		}
	})
}

func TestStatusJSONKeys(t *testing.T) {
	t.Parallel()
	h := home(t)
	handlers := api.Handlers{}
	api.OpStatus.Handle(handlers, func(context.Context, api.StatusRequest) (api.Status, error) {
		return api.Status{Folders: []api.FolderStatus{{Name: "docs", HeadRevision: 3}}}, nil
	})
	serve(t, h, handlers)
	st, err := api.OpStatus.Call(t.Context(), api.NewClient(h), api.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	raw, err := json.Marshal(st)
	if err != nil {
		t.Fatal(err)
	}
	var m map[string]any
	if err := json.Unmarshal(raw, &m); err != nil {
		t.Fatal(err)
	}
	want := map[string][]string{
		"node":    {"id", "name", "version", "address", "uptime_s"},
		"cluster": {"id", "leader", "term", "has_quorum", "nodes"},
	}
	for obj, keys := range want {
		for _, k := range keys {
			if v, ok := m[obj].(map[string]any)[k]; !ok || v == nil {
				t.Errorf("%s.%s: missing or null in %s", obj, k, raw)
			}
		}
	}
	f := m["folders"].([]any)[0].(map[string]any)
	for _, k := range []string{"name", "path", "state", "head_revision", "applied_revision", "history_hash",
		"files", "bytes", "local_changes", "pending_files", "pending_bytes", "conflicts_open", "blocked",
		"held", "mode", "local_only", "skipped", "unprotected_bytes", "wire_bytes_sent", "wire_bytes_received", "nodes"} {
		if v, ok := f[k]; !ok || v == nil {
			t.Errorf("folders[0].%s: missing or null", k)
		}
	}
}

func TestErrorsKeepTheirClass(t *testing.T) {
	t.Parallel()
	h := home(t)
	cause := api.Errorf(api.CodeTimeout, "wait for %q: 2 files are missing", "docs").
		WithHint("is machine b online?").
		WithPaths([]api.BlockedPath{api.NewBlockedPath("a\xff", "no member online has it")})
	handlers := api.Handlers{}
	api.OpWait.Handle(handlers, func(context.Context, api.WaitRequest) (api.WaitResult, error) {
		return api.WaitResult{}, cause
	})
	api.OpFolders.Handle(handlers, func(context.Context, api.FoldersRequest) ([]api.Folder, error) {
		return nil, fmt.Errorf("list folders: %w", cause)
	})
	api.OpNodes.Handle(handlers, func(context.Context, api.NodesRequest) ([]api.ClusterMember, error) { return nil, errors.New("plain") })
	serve(t, h, handlers)
	c := api.NewClient(h)
	_, err := api.OpWait.Call(t.Context(), c, api.WaitRequest{Timeout: time.Second})
	e, ok := errors.AsType[*api.Error](err)
	if !ok || e.Code != api.CodeTimeout || e.Hint != "is machine b online?" || len(e.Paths) != 1 {
		t.Fatalf("wait: %#v", err)
	}
	if p, err := api.DecodePath(e.Paths[0].Path, e.Paths[0].PathB64); err != nil || p != "a\xff" {
		t.Errorf("path: %q, %v", p, err)
	}
	if _, err := api.OpWait.Call(t.Context(), c, api.WaitRequest{}); api.CodeOf(err) != api.CodeUsage {
		t.Errorf("wait without a timeout: %v", err)
	}
	if _, err := api.OpFolders.Call(t.Context(), c, api.FoldersRequest{}); api.CodeOf(err) != api.CodeTimeout || !strings.HasPrefix(err.Error(), "list folders: ") {
		t.Errorf("wrapped: %v", err)
	}
	if _, err := api.OpNodes.Call(t.Context(), c, api.NodesRequest{}); api.CodeOf(err) != api.CodeFailed || err.Error() != "plain" {
		t.Errorf("plain: %v", err)
	}
}

func TestNotRunning(t *testing.T) {
	t.Parallel()
	h := home(t)
	check := func(name, home string) {
		t.Helper()
		_, err := api.OpStatus.Call(t.Context(), api.NewClient(home), api.StatusRequest{})
		if api.CodeOf(err) != api.CodeNotRunning || !strings.Contains(err.Error(), home) {
			t.Errorf("%s: %v", name, err)
		}
	}
	check("no home", filepath.Join(h, "missing"))
	check("no socket", h)
	// A killed daemon leaves its socket behind.
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(h, "control.sock"), Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	l.SetUnlinkOnClose(false)
	l.Close()
	check("stale socket", h)

	serve(t, h, api.Handlers{}) // replaces the stale one
	if _, err := api.OpNodes.Call(t.Context(), api.NewClient(h), api.NodesRequest{}); api.CodeOf(err) != api.CodeFailed {
		t.Errorf("after the restart: %v", err)
	}
}

func TestTimeout(t *testing.T) {
	t.Parallel()
	h := home(t)
	block := make(chan struct{})
	handlers := api.Handlers{}
	api.OpNodes.Handle(handlers, func(context.Context, api.NodesRequest) ([]api.ClusterMember, error) { <-block; return nil, nil })
	serve(t, h, handlers)
	t.Cleanup(func() { close(block) })
	c := api.NewClient(h)
	impatient := *api.OpNodes.Operation
	impatient.Timeout = 20 * time.Millisecond
	if err := c.Do(t.Context(), api.NewCall(&impatient)); api.CodeOf(err) != api.CodeTimeout {
		t.Errorf("got %v", err)
	}
}

func TestSocketIsPrivate(t *testing.T) {
	t.Parallel()
	long := filepath.Join(home(t), strings.Repeat("long/", 20))
	if err := os.MkdirAll(long, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, h := range map[string]string{"short": home(t), "long": long} {
		t.Run(name, func(t *testing.T) {
			l, err := wire.Listen(h)
			if err != nil {
				t.Fatal(err)
			}
			p := wire.SocketPath(h)
			if len(p) > 100 {
				t.Errorf("%q is %d bytes long", p, len(p))
			}
			st, err := os.Lstat(p)
			if err != nil {
				t.Fatal(err)
			}
			if st.Mode().Perm() != 0o600 {
				t.Errorf("mode %v", st.Mode())
			}
			if _, err := wire.Listen(h); !errors.Is(err, wire.ErrInUse) {
				t.Errorf("second daemon: %v", err)
			}
			l.Close()
			if _, err := os.Lstat(p); !os.IsNotExist(err) {
				t.Errorf("socket after Close: %v", err)
			}
		})
	}
}

func TestStreams(t *testing.T) {
	t.Parallel()
	const n = 5000
	h := home(t)
	var fail error
	handlers := api.Handlers{}
	api.OpLog.Handle(handlers, func(_ context.Context, r api.LogRequest, emit func(api.LogEntry) error) (api.Freshness, error) {
		for i := range n {
			e := api.LogEntry{Commit: &api.LogCommit{Revision: uint64(n - i), Message: "edit"}}
			if err := emit(e); err != nil {
				return api.Freshness{}, err
			}
		}
		return api.Freshness{LeaderContactS: 1.5}, fail
	})
	serve(t, h, handlers)
	c := api.NewClient(h)
	var got int
	count := func(api.LogEntry) error { got++; return nil }
	f, err := api.OpLog.Call(t.Context(), c, api.LogRequest{}, count)
	if err != nil || got != n || f.LeaderContactS != 1.5 {
		t.Errorf("got %d entries, freshness %v, %v", got, f, err)
	}
	fail = api.Errorf(api.CodeNoQuorum, "quorum lost mid-stream")
	if _, err := api.OpLog.Call(t.Context(), c, api.LogRequest{}, count); api.CodeOf(err) != api.CodeNoQuorum {
		t.Errorf("error in mid-stream: %v", err)
	}
	stop := errors.New("enough")
	if _, err := api.OpLog.Call(t.Context(), c, api.LogRequest{}, func(api.LogEntry) error { return stop }); !errors.Is(err, stop) {
		t.Errorf("stopped by the reader: %v", err)
	}
}

func TestCat(t *testing.T) {
	t.Parallel()
	h := home(t)
	body := bytes.Repeat([]byte("0123456789"), 100_000)
	info := api.CatInfo{Folder: "docs", Path: "é", Revision: 7, Size: int64(len(body))}
	var send int
	var fail error
	handlers := api.Handlers{}
	api.OpCat.Handle(handlers, func(_ context.Context, r api.CatRequest, start func(api.CatInfo) io.Writer) error {
		if r.Target.Rel != "a\xff" {
			return api.Errorf(api.CodeFailed, "no such path %q", r.Target.Rel)
		}
		if _, err := start(info).Write(body[:send]); err != nil {
			return err
		}
		return fail
	})
	serve(t, h, handlers)
	c := api.NewClient(h)
	cat := func(rel string) (string, api.CatInfo, error) {
		var buf bytes.Buffer
		var got api.CatInfo
		err := api.OpCat.Call(t.Context(), c, api.CatRequest{Target: api.Target{Folder: "docs", Rel: api.RawPath(rel)}},
			func(i api.CatInfo) io.Writer { got = i; return &buf })
		return buf.String(), got, err
	}
	send = len(body)
	if got, i, err := cat("a\xff"); err != nil || got != string(body) || i != info {
		t.Errorf("got %d bytes, %+v, %v", len(got), i, err)
	}
	if _, _, err := cat("b"); err == nil || !strings.Contains(err.Error(), "no such path") {
		t.Errorf("missing path: %v", err)
	}
	send = len(body) / 2
	if _, _, err := cat("a\xff"); err == nil {
		t.Error("truncated content did not cause an error")
	}
	fail = api.Errorf(api.CodeFailed, "chunk é is missing")
	if _, _, err := cat("a\xff"); err == nil || !strings.Contains(err.Error(), "chunk é") {
		t.Errorf("error in mid-stream: %v", err)
	}
}

func TestShutdownEndsRequests(t *testing.T) {
	t.Parallel()
	h := home(t)
	l, err := wire.Listen(h)
	if err != nil {
		t.Fatal(err)
	}
	started := make(chan struct{})
	f := api.Handlers{}
	api.OpWait.Handle(f, func(ctx context.Context, _ api.WaitRequest) (api.WaitResult, error) {
		close(started)
		<-ctx.Done()
		return api.WaitResult{}, context.Cause(ctx)
	})
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- server.New(f, slog.New(slog.DiscardHandler)).Run(ctx, l) }()
	waited := make(chan error, 1)
	go func() {
		_, err := api.OpWait.Call(t.Context(), api.NewClient(h), api.WaitRequest{Timeout: time.Hour})
		waited <- err
	}()
	<-started
	cancel()
	if err := <-waited; err == nil {
		t.Error("wait ended without an error")
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
}

func TestDebugRoutes(t *testing.T) {
	t.Parallel()
	h := home(t)
	handlers := api.Handlers{}
	api.OpTrace.Handle(handlers, func(_ context.Context, r api.TraceRequest) ([]api.Step, error) {
		return []api.Step{{Name: string(r.Target.Rel)}}, nil
	})
	serve(t, h, handlers)
	c := api.NewClient(h)
	var buf bytes.Buffer
	if err := c.Profile(t.Context(), "goroutine", &buf); err != nil || buf.Len() == 0 {
		t.Errorf("%d bytes, %v", buf.Len(), err)
	}
	if err := c.Profile(t.Context(), "../nothing", &buf); err == nil {
		t.Error("unknown request: no error")
	}
	steps, err := api.OpTrace.Call(t.Context(), c, api.TraceRequest{Target: api.Target{Folder: "d", Rel: "a\xff b"}})
	if err != nil || len(steps) != 1 || !strings.HasPrefix(steps[0].Name, "a") {
		t.Errorf("%v, %v", steps, err)
	}
}

func TestPathEncoding(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		p := string(rapid.SliceOf(rapid.Byte()).Draw(t, "path"))
		text, b64 := api.EncodePath(p)
		if back, err := api.DecodePath(text, b64); err != nil || back != p {
			t.Fatalf("%q -> %q %q -> %q, %v", p, text, b64, back, err)
		}
		raw, err := json.Marshal(api.RawPath(p))
		if err != nil {
			t.Fatal(err)
		}
		var back api.RawPath
		if err := json.Unmarshal(raw, &back); err != nil || string(back) != p {
			t.Fatalf("%q -> %s -> %q, %v", p, raw, back, err)
		}
	})
}

func TestStatusJSONIncludesNoticeText(t *testing.T) {
	t.Parallel()
	h := home(t)
	handlers := api.Handlers{}
	api.OpStatus.Handle(handlers, func(context.Context, api.StatusRequest) (api.Status, error) {
		st := api.Status{
			Cluster:       api.ClusterStatus{Halted: true, Reasons: []*reason.Reason{reason.StoppedRejoining("its log is corrupt", reason.Saying("It is preparing to repair its state"))}},
			NoticeReasons: []*reason.Reason{reason.Note("corrupt packs were repaired")},
		}
		summary.CompleteStatus(&st, time.Now())
		return st, nil
	})
	serve(t, h, handlers)
	st, err := api.OpStatus.Call(t.Context(), api.NewClient(h), api.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	raw, err := json.Marshal(st)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`"reasons":[{"code":"stopped_rejoining"`,
		`"notice":"this machine stopped: its log is corrupt. It is preparing to repair its state"`,
		`"problems":[{"code":"halted","cause":{"code":"stopped_rejoining"`,
		`"notice_reasons":[{"code":"note","detail":"corrupt packs were repaired"}]`,
		`"notices":["corrupt packs were repaired"`,
	} {
		if !strings.Contains(string(raw), want) {
			t.Errorf("%s does not contain %s", raw, want)
		}
	}
}

// Progress must reach the client while the operation is still running.
func TestVerifyStreamsProgress(t *testing.T) {
	t.Parallel()
	h := home(t)
	received, markReceived := context.WithTimeout(t.Context(), 30*time.Second)
	defer markReceived()
	handlers := api.Handlers{}
	api.OpVerify.Handle(handlers, func(_ context.Context, _ api.VerifyRequest, emit func(api.VerifyItem) error) (api.VerifyResult, error) {
		err := emit(api.VerifyItem{Progress: &api.VerifyProgress{Done: 1, Total: 2}})
		<-received.Done()
		return api.VerifyResult{}, err
	})
	serve(t, h, handlers)
	_, err := api.OpVerify.Call(t.Context(), api.NewClient(h), api.VerifyRequest{}, func(api.VerifyItem) error {
		defer markReceived()
		return received.Err()
	})
	if err != nil {
		t.Errorf("progress was not delivered before the result: %v", err)
	}
}

// After an upgrade, a daemon that is still running must not ignore what it does not know.
func TestUnknownOperationOrField(t *testing.T) {
	t.Parallel()
	h := home(t)
	serve(t, h, api.Handlers{})
	unknownField := api.NewCall(api.OpNodes.Operation)
	unknownField.Request = map[string]bool{"future": true}
	unknownOperation := api.NewCall(new(*api.OpNodes.Operation))
	unknownOperation.Op.Name = "future"
	for _, call := range []*api.Call{unknownField, unknownOperation} {
		err := api.NewClient(h).Do(t.Context(), call)
		if api.CodeOf(err) != api.CodeUsage || !strings.Contains(api.TerminalText(err), "`lockstep restart`") {
			t.Errorf("%s: %v", call.Op.Name, err)
		}
	}
}

// A daemon of version 0.2.0 answers under /v1/ with other JSON keys. A client must not read those
// answers, but must be able to stop that daemon.
func TestOnlyStopReachesAnEarlierDaemon(t *testing.T) {
	t.Parallel()
	for _, op := range api.Operations() {
		reaches := strings.HasPrefix(wire.Path(op.Name), "/v1/")
		if want := op == api.OpStop.Operation; reaches != want {
			t.Errorf("%s has the path %s", op.Name, wire.Path(op.Name))
		}
	}
}

// Every event is delivered at once, and canceling the stream is not an error.
func TestLiveStream(t *testing.T) {
	t.Parallel()
	h := home(t)
	handlers := api.Handlers{}
	api.OpEvents.Handle(handlers, func(ctx context.Context, _ api.EventsRequest, emit func(api.Event) error) error {
		err := errors.Join(emit(api.Event{Seq: 1}), emit(api.Event{Seq: 2}))
		<-ctx.Done()
		return err
	})
	serve(t, h, handlers)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var last uint64
	err := api.OpEvents.Call(ctx, api.NewClient(h), api.EventsRequest{}, func(e api.Event) error {
		last = e.Seq
		if last == 2 {
			cancel()
		}
		return nil
	})
	if err != nil || last != 2 {
		t.Errorf("got up to event %d, %v", last, err)
	}
}

// The handler of a leased tree keeps running until the client has processed the last item.
func TestHeldStream(t *testing.T) {
	t.Parallel()
	h := home(t)
	released := make(chan struct{})
	handlers := api.Handlers{}
	api.OpTree.Handle(handlers, func(_ context.Context, _ api.TreeRequest, emit func(api.TreeItem) error) error {
		defer close(released)
		return errors.Join(emit(api.TreeItem{Path: "a"}), emit(api.TreeItem{End: true}))
	})
	serve(t, h, handlers)
	err := api.OpTree.Call(t.Context(), api.NewClient(h), api.TreeRequest{Lease: true}, func(api.TreeItem) error {
		select {
		case <-released:
			return errors.New("the lease ended early")
		case <-time.After(50 * time.Millisecond):
			return nil
		}
	})
	if err != nil {
		t.Error(err)
	}
	<-released
}

package server

import (
	"net/http"
	"net/http/pprof"
	"runtime"
	"strings"
	"sync"

	"github.com/lockstep-sync/lockstep/daemon/api/wire"
)

const (
	// blockRate is the block profile's sampling interval in nanoseconds. It captures every wait
	// of 10 µs or more with little overhead.
	blockRate = 10_000
	// mutexFraction samples every contention event, because they are rare.
	mutexFraction = 1
	// waitSeconds is the default duration of block and mutex profiles.
	waitSeconds = "10"
)

// recording enables a runtime profiler only while requests are using it, because profiling
// slows every goroutine that blocks.
type recording struct {
	set func(on bool)

	mu sync.Mutex // guards n
	n  int
}

var (
	blockProfiler = &recording{set: func(on bool) { runtime.SetBlockProfileRate(rateIf(on, blockRate)) }}
	mutexProfiler = &recording{set: func(on bool) { runtime.SetMutexProfileFraction(rateIf(on, mutexFraction)) }}
)

func rateIf(on bool, n int) int {
	if on {
		return n
	}
	return 0
}

func (r *recording) add(n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.n > 0
	r.n += n
	if now := r.n > 0; now != before {
		r.set(now)
	}
}

// profileRoutes registers the pprof handlers.
func (s *Server) profileRoutes() {
	const route = "GET " + wire.ProfilePath
	s.mux.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path = strings.Replace(r.URL.Path, wire.ProfilePath, "/debug/pprof/", 1) // as pprof.Index requires
		pprof.Index(w, r)
	})
	s.mux.HandleFunc(route+"block", recorded("block", blockProfiler))
	s.mux.HandleFunc(route+"mutex", recorded("mutex", mutexProfiler))
	s.mux.HandleFunc(route+"profile", pprof.Profile)
	s.mux.HandleFunc(route+"trace", pprof.Trace)
	s.mux.HandleFunc(route+"cmdline", pprof.Cmdline)
	s.mux.HandleFunc(route+"symbol", pprof.Symbol)
}

// recorded serves a profile that is enabled for the duration of the request.
func recorded(name string, rec *recording) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		if q.Get("seconds") == "" {
			q.Set("seconds", waitSeconds)
			r.URL.RawQuery = q.Encode()
		}
		rec.add(1)
		defer rec.add(-1)
		pprof.Handler(name).ServeHTTP(w, r)
	}
}

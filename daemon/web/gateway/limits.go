package gateway

import (
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/lockstep-sync/lockstep/internal/connlimit"
)

const (
	// A client may try maxGuesses wrong secrets in the guessPeriod that its first one starts.
	maxGuesses  = 20
	guessPeriod = time.Minute
	retryAfter  = "60" // guessPeriod in seconds
	maxGuessers = 16384

	// A client may keep the server waiting for stallTimeout for each paceBytes of a body.
	stallTimeout = time.Minute
	paceBytes    = 32 << 10
)

// guessLimiter blocks the wrong secrets of clients that try many. Its zero value is ready for concurrent use.
type guessLimiter struct {
	mu       sync.Mutex
	byClient map[connlimit.Client]guesses
	reported time.Time
}

type guesses struct {
	count int
	until time.Time
}

func (l *guessLimiter) isBlocked(from connlimit.Client, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	g := l.byClient[from]
	return g.count >= maxGuesses && now.Before(g.until)
}

// count records a wrong secret. It returns true if that blocks the client, but only once per guessPeriod.
func (l *guessLimiter) count(from connlimit.Client, now time.Time) (report bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Someone with this many addresses gains little from being forgotten.
	if l.byClient == nil || len(l.byClient) >= maxGuessers {
		l.byClient = make(map[connlimit.Client]guesses)
	}
	g := l.byClient[from]
	if !now.Before(g.until) {
		g = guesses{until: now.Add(guessPeriod)}
	}
	g.count++
	l.byClient[from] = g
	if g.count < maxGuesses || now.Sub(l.reported) < guessPeriod {
		return false
	}
	l.reported = now
	return true
}

// pace returns a response and a request that fail if the client stalls. A transfer that keeps moving
// may take any time. Setting a deadline fails only on a closed connection, where the next step fails too.
func pace(w http.ResponseWriter, r *http.Request) (pacedResponse, *http.Request) {
	control := http.NewResponseController(w)
	if r.ContentLength != 0 {
		_ = control.SetReadDeadline(time.Now().Add(stallTimeout)) // net/http drains a body that nobody reads
		r = r.WithContext(r.Context())                            // net/http needs the original's body
		r.Body = &pacedBody{ReadCloser: r.Body, control: control}
	}
	return pacedResponse{ResponseWriter: w, control: control}, r
}

type pacedBody struct {
	io.ReadCloser
	control *http.ResponseController
	// received and waited are since the last paceBytes were complete.
	received int
	waited   time.Duration
	err      error
}

func (b *pacedBody) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err // a deadline after the end would cancel the request
	}
	start := time.Now()
	_ = b.control.SetReadDeadline(start.Add(stallTimeout - b.waited))
	n, err := b.ReadCloser.Read(p)
	b.err = err
	b.received += n
	b.waited += time.Since(start)
	if b.received >= paceBytes {
		b.received = 0
		b.waited = 0
	}
	return n, err
}

type pacedResponse struct {
	http.ResponseWriter
	control *http.ResponseController
}

func (w pacedResponse) renewDeadline() {
	_ = w.control.SetWriteDeadline(time.Now().Add(stallTimeout))
}

func (w pacedResponse) Write(p []byte) (int, error) {
	written := 0
	for {
		w.renewDeadline()
		n, err := w.ResponseWriter.Write(p[written:min(written+paceBytes, len(p))])
		written += n
		if err != nil || written == len(p) {
			return written, err
		}
	}
}

// Unwrap is for http.ResponseController.
func (w pacedResponse) Unwrap() http.ResponseWriter { return w.ResponseWriter }

package peers

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockstep-sync/lockstep/chunks"
)

const (
	// Sizes of a measurement window. They are large enough to average out kernel buffering and
	// scheduling delays.
	rateWindowBytes = 4 << 20
	rateWindowTime  = time.Second
	costWindowBytes = 256 << 10
	// probeSpacing is the interval between trial compressions as a multiple of their duration.
	// It limits them to 2% of one CPU.
	probeSpacing = 50
	// compressMargin is the factor by which the transfer time saved must exceed the compression
	// time. It allows for decompression, and keeps a transfer that is limited by compression
	// from looking like a slow link.
	compressMargin = 4
)

// A rateMeter measures the download rate from a peer across all connections, counting only time
// during which a read is pending. The sender cannot measure this, because on a slow link
// responses are small enough to fit in its socket buffers. The zero value is ready to use.
type rateMeter struct {
	rate atomic.Int64 // recent bytes per second; 0 if unknown
	// heard is when data last arrived, in Unix nanoseconds.
	heard atomic.Int64

	mu      sync.Mutex // guards the fields below
	waiting int
	since   time.Time // start of the time not yet added to busy
	busy    time.Duration
	bytes   int64
}

// startRead records the start of a read. It must be paired with finishRead.
func (f *rateMeter) startRead(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waiting++
	if f.waiting == 1 {
		f.since = now
	}
}

// finishRead records the end of a read of n bytes.
func (f *rateMeter) finishRead(now time.Time, n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.waiting--
	f.busy += now.Sub(f.since)
	f.since = now
	f.bytes += int64(n)
	windowFull := f.bytes >= rateWindowBytes || f.busy >= rateWindowTime
	if windowFull && f.bytes > 0 {
		f.rate.Store(max(int64(float64(f.bytes)/max(f.busy, time.Microsecond).Seconds()), 1))
		f.busy = 0
		f.bytes = 0
		return
	}
	// A low rate makes requests small, and on a distant link those take many round trips to fill a window.
	// So the rate rises as soon as this window has brought more than a whole one would at that rate.
	atLeast := int64(float64(f.bytes) / rateWindowTime.Seconds())
	if known := f.rate.Load(); known > 0 && atLeast > known {
		f.rate.Store(atLeast)
	}
}

// advertised returns the rate to report to the peer in bytes per second, capped by limit, or 0
// if it is unknown.
func (f *rateMeter) advertised(limit *throttle) int64 {
	rate := f.rate.Load()
	if limit == nil {
		return rate
	}
	allowed := int64(limit.limiter.Limit())
	if rate == 0 {
		return allowed
	}
	return min(rate, allowed)
}

// A compressor compresses outgoing objects if that is faster than sending them uncompressed. It
// compares its measured cost with the download rate that the peer reports, and occasionally
// compresses an object just to update the measurement. The zero value is ready to use.
type compressor struct {
	nextProbe atomic.Int64 // earliest time of the next trial compression, in Unix ns
	cost      atomic.Int64 // picoseconds per byte saved in the last window; 0 if unknown

	mu      sync.Mutex // guards the fields below
	elapsed time.Duration
	tried   int64
	saved   int64
}

// worthwhile reports whether compression saves time at rate bytes per second. It returns false
// for the unknown rate 0.
func (s *compressor) worthwhile(rate int64) bool {
	cost := s.cost.Load()
	return rate > 0 && cost > 0 && float64(compressMargin*cost)*float64(rate) < 1e12
}

// probeDue reports whether it is time for a trial compression.
func (s *compressor) probeDue(now time.Time) bool {
	return s.cost.Load() == 0 || now.UnixNano() >= s.nextProbe.Load()
}

// compress returns the compressed data and true if data should be sent compressed. always skips
// the cost comparison.
func (s *compressor) compress(data []byte, always bool, rate int64) ([]byte, bool) {
	started := time.Now()
	if chunks.LooksIncompressible(data) {
		return nil, false
	}
	if !always && !s.worthwhile(rate) && !s.probeDue(started) {
		return nil, false
	}
	compressed, ok := chunks.Compress(data)
	if !ok {
		compressed = data
	}
	took := time.Since(started)
	s.nextProbe.Store(started.Add(probeSpacing * took).UnixNano())
	s.addSample(took, len(data), len(data)-len(compressed))
	return compressed, ok
}

func (s *compressor) addSample(took time.Duration, tried, saved int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.elapsed += took
	s.tried += int64(tried)
	s.saved += int64(saved)
	if s.tried >= costWindowBytes {
		s.cost.Store(max(s.elapsed.Nanoseconds()*1000/max(s.saved, 1), 1))
		s.elapsed = 0
		s.tried = 0
		s.saved = 0
	}
}

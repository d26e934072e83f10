package harness

import (
	"bytes"
	"crypto/rand"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// TestWANModel uses a fake clock, so its durations are exact.
func TestWANModel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		via := &bottleneck{WAN: WAN{RTT: 80 * ms, Rate: 1000 * segmentBytes, Queue: 30 * ms}} // one segment per ms
		send := func(dst io.Writer, data []byte) time.Duration {
			start := time.Now()
			w := newWANWriter(dst, via, nil)
			_, _ = w.Write(data)
			w.close()
			return time.Since(start)
		}
		large := make([]byte, 1000*segmentBytes)
		_, _ = rand.Read(large)
		small := large[:segmentBytes]
		if took := send(io.Discard, small); took != 41*ms {
			t.Errorf("a segment on an idle path took %v, want 41ms", took)
		}

		var got bytes.Buffer
		transfer := make(chan time.Duration)
		go func() { transfer <- send(&got, large) }()
		time.Sleep(500 * ms)
		if took := send(io.Discard, small); took < 71*ms || took > 74*ms {
			t.Errorf("a segment behind a full queue took %v, want 71ms to 74ms", took)
		}
		if took := <-transfer; took != 1041*ms {
			t.Errorf("1000 segments and one of another connection took %v, want 1.041s", took)
		}
		if !bytes.Equal(got.Bytes(), large) {
			t.Error("the data changed in transit")
		}
	})
}

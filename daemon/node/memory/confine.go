package memory

import (
	"context"
	"os"
	"runtime"
	"runtime/metrics"
)

// Confine keeps this process from using up the memory of others. It calls exceeded after a collection that
// leaves more than limit bytes alive, unless ctx is done. On Linux it also makes this the process that the
// kernel ends first when memory runs out.
func Confine(ctx context.Context, limit uint64, exceeded func()) {
	if runtime.GOOS == "linux" {
		_ = os.WriteFile("/proc/self/oom_score_adj", []byte("500"), 0) // best effort
	}
	var check func(struct{})
	check = func(struct{}) {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(live)
		switch {
		case ctx.Err() != nil:
		case live[0].Value.Uint64() > limit:
			exceeded()
		default:
			runtime.AddCleanup(new(*byte), check, struct{}{}) // as in limitMemory
		}
	}
	check(struct{}{})
}

// Package sysmem says how much memory this process should use. A daemon and the processes of its accepted shares
// get equal parts of what the machine, container or service has. Like the heap that it describes, the budget
// belongs to the whole process. All functions are safe for concurrent use.
package sysmem

import "sync"

const (
	// fullBudget is the budget for which the usual sizes of caches and batches are chosen.
	fullBudget = 176 << 20
	// maxShrink is the most that Scale divides by. Smaller sizes would cost much time and save little.
	maxShrink = 4
)

var (
	mu        sync.Mutex // guards the variables below
	processes = 1
	divided   chan struct{} // nil while nobody waits for a change
)

// Divide sets the number of processes that share the memory, including this one.
func Divide(count int) {
	mu.Lock()
	defer mu.Unlock()
	if count < 1 || count == processes {
		return
	}
	processes = count
	if divided != nil {
		close(divided)
		divided = nil
	}
}

// Processes returns the number that Divide has set, and a channel that is closed when it changes.
func Processes() (count int, changed <-chan struct{}) {
	mu.Lock()
	defer mu.Unlock()
	if divided == nil {
		divided = make(chan struct{})
	}
	return processes, divided
}

// Budget returns the bytes that the Go runtime of this process should stay within.
func Budget() int64 {
	mu.Lock()
	defer mu.Unlock()
	return budgetOf(cachedAssured(), processes)
}

// budgetOf leaves a quarter for the executable, the page cache and the kernel, which all count against a limit.
func budgetOf(total int64, count int) int64 { return total / 4 * 3 / int64(count) }

// Scale reduces the usual size of a cache or a batch, in any unit, in proportion to a small budget.
func Scale(usual int) int { return scale(usual, Budget()) }

func scale(usual int, budget int64) int {
	budget = min(max(budget, fullBudget/maxShrink), fullBudget)
	return int(int64(usual) * budget / fullBudget)
}

// Package settle debounces file events and groups settled paths into batches.
// It is a pure state machine: the caller supplies the time and does all I/O.
//
// Touch makes a path dirty. After a quiet period, Due returns it. The caller
// checks the path and calls Observe, or Drop if there is nothing to report.
// Close returns the settled paths. No touch is lost: either Close later returns
// the path, or a later check finds nothing to report. [Config] describes how
// long a path waits in each situation.
//
// # Write order
//
// Programs such as Git write data first, then references to it, and finally
// remove unreferenced data. To keep each batch consistent, a change waits for
// earlier changes that have not settled. This is best effort: paths that stay
// dirty or open for long stop delaying others, and every wait is limited.
package settle

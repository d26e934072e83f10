// Package launch is the part of package sandbox that runs in the new process. If Variable is set, its initializer confines
// the process and replaces it with another program, so that main never runs.
//
// It must import no package but syscall and unsafe. Go then initializes it before package os, and so before the packages
// whose initializers would cost more processor time than a small job does.
package launch

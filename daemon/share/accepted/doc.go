// Package accepted runs the shares that this machine has accepted, and presents them as its folders.
//
// Each share is a node of its own, with a home directory in HOME/shares, and runs in a child process. A
// [Set] starts and restarts these. [Set.Route] passes each API call to the node that has the folder,
// and merges the answers to calls about all folders.
//
// A child handles the input of a stranger. It may therefore crash, hang or flood, and none of that may
// disturb the machine's own folders.
package accepted

//go:build unix

package api

// LastRunOffset is the position of the LastRun record in the lock file.
const LastRunOffset = 0

package api

// LastRunOffset is the position of the LastRun record in the lock file. Windows denies access to
// the first byte while it is locked.
const LastRunOffset = 1

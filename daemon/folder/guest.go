package folder

// GuestPolicy applies to a folder that another person has shared with this machine.
type GuestPolicy struct {
	// Trusted lets the owner install symlinks, Git directories and executable files.
	Trusted bool
	// Rights reports whether the guest may save, and how many bytes of its quota remain, or -1 if there
	// is no quota. The engine subtracts what it has queued. It must not block. Call Engine.RightsChanged
	// when the result changes.
	Rights func() (write bool, room int64)
}

// RightsChanged has the folder call GuestPolicy.Rights again. It does not block.
func (e *Engine) RightsChanged() { raise(e.rightsChanged) }

package workspace

// NoteAside tells package aside that a file may have been set aside. It does not block.
func (w *Workspace) NoteAside() {
	select {
	case w.AsideNoted <- struct{}{}:
	default:
	}
}

package drive

import "github.com/lockstep-sync/lockstep/internal/id"

// OwnPrincipal returns this machine as it acts in a folder.
func (w *Writer) OwnPrincipal(f id.Folder) Principal { return ownPrincipal{w, f} }

package folder

import (
	"context"
	"fmt"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// Listing explains the contents of a directory.
type Listing struct {
	// Entries explains each name on disk, without regard to what is below it.
	Entries []Explanation
	// Pending has the paths at any depth that are not in sync, and may have some outside the directory.
	Pending map[id.Path]Explanation
	// Complete is false if Pending may lack paths, because the engine did not answer.
	Complete bool
}

// WhyEach is like Why for each entry of dir, but asks the engine only once.
func (in *Inspector) WhyEach(ctx context.Context, dir id.Path) (Listing, error) {
	f, err := in.ws.Open()
	if err != nil {
		return Listing{}, err
	}
	defer f.Close()
	names, err := f.ReadDir(dir)
	if err != nil {
		return Listing{}, fmt.Errorf("list %q: %w", dir, err)
	}
	pending, backlog, complete := in.pendingPaths(dir)
	v := in.ws.Machine.View()
	defer v.Close()
	folder := v.In(in.ws.ID)
	remote := folder.Entries()
	for _, waiting := range backlog {
		incoming := remote.Path(waiting)
		if incoming.Within(dir) && pending[incoming].Step == "" {
			pending[incoming] = Explanation{Step: Receiving}
		}
	}
	list := Listing{Pending: pending, Complete: complete}
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return Listing{}, err
		}
		p := dir.Join(name)
		if p.Within(id.ReservedName) {
			continue
		}
		x, err := in.explainPath(f, folder, p, pending)
		if err != nil {
			return Listing{}, err
		}
		list.Entries = append(list.Entries, x)
	}
	return list, remote.Err()
}

package access

import (
	"context"
	"slices"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/history/search"
)

// findOperations has a session's handlers that span its folders. Only findCurrent is for logins.
type findOperations struct{ session *Session }

func (o findOperations) find(ctx context.Context, r api.FindRequest) (api.FindResult, error) {
	return acrossFolders(ctx, o.session, r.Folder, func(folders []string) (api.FindResult, error) {
		request := api.FindRequest{Query: r.Query, Folders: folders, Limit: r.Limit}
		return o.session.shares.opts.History.Find(ctx, request)
	})
}

func (o findOperations) recent(ctx context.Context, r api.RecentRequest) (api.RecentResult, error) {
	return acrossFolders(ctx, o.session, r.Folder, func(folders []string) (api.RecentResult, error) {
		library, err := o.session.library()
		if err != nil {
			return api.RecentResult{}, err
		}
		return library.Recent(ctx, api.RecentRequest{Folders: folders, Limit: r.Limit})
	})
}

func (o findOperations) photoDays(ctx context.Context, r api.PhotoDaysRequest) (api.PhotoDays, error) {
	return acrossChosenFolders(o.session, r.Folders, func(folders []string) (api.PhotoDays, error) {
		return o.session.shares.opts.Photos.Days(ctx, api.PhotoDaysRequest{Folders: folders, Known: r.Known})
	})
}

func (o findOperations) photos(ctx context.Context, r api.PhotosRequest) (api.PhotoPage, error) {
	return acrossChosenFolders(o.session, r.Folders, func(folders []string) (api.PhotoPage, error) {
		request := api.PhotosRequest{Folders: folders, Day: r.Day, Skip: r.Skip, Limit: r.Limit}
		return o.session.shares.opts.Photos.List(ctx, request)
	})
}

// acrossChosenFolders is like acrossFolders for a quick read, which need not take turns. It gives read the chosen
// folders, or all that the session has if chosen is nil.
func acrossChosenFolders[Result any](s *Session, chosen []string, read func([]string) (Result, error)) (Result, error) {
	var none Result
	accesses, err := s.accesses()
	if err != nil {
		return none, err
	}
	names := []string{} // nil would mean every folder of the cluster.
	for _, a := range accesses {
		if chosen == nil || slices.Contains(chosen, a.folder) {
			names = append(names, a.folder)
		}
	}
	if slices.ContainsFunc(chosen, func(name string) bool { return !slices.Contains(names, name) }) {
		return none, errNoFolder
	}
	result, err := read(names)
	if err != nil {
		return none, err
	}
	if err := checkAll(accesses); err != nil {
		return none, err
	}
	return result, nil
}

// acrossFolders calls read with the names of the session's folders, or only with the given one.
func acrossFolders[Result any](
	ctx context.Context, s *Session, folder string, read func([]string) (Result, error),
) (Result, error) {
	var none Result
	accesses, err := s.selectFolders(folder)
	if err != nil {
		return none, err
	}
	names := make([]string, len(accesses))
	for i, a := range accesses {
		names[i] = a.folder
	}
	turn := accesses[0].memory.scans
	if err := turn.Acquire(ctx, 1); err != nil {
		return none, ErrUnavailable
	}
	defer turn.Release(1)
	result, err := read(names)
	if err != nil {
		return none, err
	}
	if err := checkAll(accesses); err != nil {
		return none, err
	}
	return result, nil
}

// findCurrent searches what a login can list.
func (o findOperations) findCurrent(ctx context.Context, r api.FindRequest) (result api.FindResult, err error) {
	accesses, err := o.session.selectFolders(r.Folder)
	if err != nil {
		return result, err
	}
	a := accesses[0]
	if a.share.UploadOnly { // Even the duration of a search would say something about the files of others.
		return result, ErrNotOffered
	}
	query, err := search.Compile(r.Query)
	if err != nil {
		return result, err
	}
	if err := a.memory.scans.Acquire(ctx, 1); err != nil {
		return result, ErrUnavailable
	}
	defer a.memory.scans.Release(1)
	err = a.look(func(s *sight) error {
		head, err := s.view.In(s.share.Folder).Head()
		if err != nil {
			return err
		}
		scan := search.Scan{
			Query: query, Tree: s.tree, Head: head.Revision, Root: s.root.ID, Limit: r.Limit, Describe: s.describeHit,
		}
		result, err = scan.Run(ctx)
		return err
	})
	return result, err
}

// describeHit says no more than a listing does, so nothing about machines or revisions.
func (s *sight) describeHit(hit search.Hit) (found api.Found, ok bool, _ error) {
	path := s.tree.Path(hit.ID)
	// A path that is too long may lack its beginning.
	if !s.sees(hit.Record) || path.Check() != nil {
		return found, false, nil
	}
	found.Folder = s.access.folder
	found.Path, found.PathB64 = api.EncodePath(string(path.Rebase(s.tree.Path(s.root.ID), "")))
	found.ID = hit.ID.String()
	found.Kind = hit.Kind.String()
	found.Size = hit.Size
	found.MTime = new(s.describe(hit.Record).ModTime)
	return found, true, nil
}

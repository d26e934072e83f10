package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/lockstep-sync/lockstep/cli/output"
	"github.com/lockstep-sync/lockstep/cli/prompt"
	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/node"
	"github.com/lockstep-sync/lockstep/internal/shell"
	"github.com/lockstep-sync/lockstep/internal/spelling"
)

// chooseFolder returns the name for the request r, which may stay empty. A directory that a folder has marked can
// only be that folder. Otherwise, if the directory's own name would create a folder beside those that this machine
// has yet to sync, it asks. If nobody can answer, that is an error when joining.
func (u *upCommand) chooseFolder(ctx context.Context, r api.FolderAddRequest) (string, error) {
	if r.Name != "" {
		return r.Name, nil
	}
	canAsk := u.app.prompt.ShouldAsk()
	mayOffer := canAsk || u.opts.token != ""
	root := realPath(string(r.Path))
	marker := node.MarkedFolder(root)
	if !mayOffer && marker == "" {
		return "", nil
	}
	isHere := func(f api.Folder) bool { return f.Path == root }
	isMarked := func(f api.Folder) bool { return marker != "" && f.ID == marker }
	isNamesake := func(f api.Folder) bool { return spelling.StandsFor(filepath.Base(root), f.Name) }
	isLikely := isNamesake
	if marker != "" {
		isLikely = isMarked
	}
	folders, err := u.foldersFor(ctx, root, func(f api.Folder) bool { return isHere(f) || isLikely(f) })
	if err != nil {
		return "", u.explainAddError(err)
	}
	if i := slices.IndexFunc(folders, isMarked); i >= 0 && !folders[i].Subscribed {
		return folders[i].Name, nil
	}
	if !mayOffer || slices.ContainsFunc(folders, isHere) || slices.ContainsFunc(folders, isNamesake) {
		return "", nil
	}
	offered := slices.DeleteFunc(folders, func(f api.Folder) bool { return f.Subscribed || isPrivate(f) })
	if len(offered) == 0 {
		return "", nil
	}
	ownName := spelling.FolderName(spelling.Base(root))
	if canAsk {
		return askFolder(ctx, u.app.prompt, root, ownName, offered)
	}
	stderr := u.app.out.Stderr
	fmt.Fprintf(stderr, "this machine has joined and needs no new invite; to sync %s with an existing folder, run:\n", output.Printable(root))
	for _, f := range offered {
		fmt.Fprintf(stderr, "  %s\n", output.Printable(u.commandFor(f.Name, root)))
	}
	fmt.Fprintf(stderr, "to make it a new folder, run:\n  %s\n", output.Printable(u.commandFor(ownName, root)))
	return "", badUsage("up: the cluster has no folder named %s; choose one with --name", ownName)
}

// foldersFor returns the cluster's folders, after catching up unless one matches already. It returns none if there is
// nothing to choose, because root belongs to a pending folder or can only become one.
func (u *upCommand) foldersFor(ctx context.Context, root string, matches func(api.Folder) bool) ([]api.Folder, error) {
	pending, err := node.PendingFolders(u.state.home)
	if err != nil {
		return nil, err
	}
	for _, p := range pending {
		if p.Root == root {
			return nil, nil
		}
	}
	folders, err := api.OpFolders.Call(ctx, u.svc, api.FoldersRequest{})
	if err != nil || slices.ContainsFunc(folders, matches) {
		return folders, err
	}
	// A machine that has just joined does not know the folders until it has caught up.
	defer syncProgress(ctx, u.app.out, u.svc, "looking for folders", "")()
	_, err = api.OpStatus.Call(ctx, u.svc, api.StatusRequest{Linearizable: true})
	if api.CodeOf(err) == api.CodeNoQuorum && u.opts.token == "" {
		return nil, nil // Only a new folder can be added now.
	}
	if err != nil {
		return nil, err
	}
	return api.OpFolders.Call(ctx, u.svc, api.FoldersRequest{})
}

// commandFor returns the command that finishes this run by syncing root as the named folder.
func (u *upCommand) commandFor(name, root string) string {
	words := shell.Command{"lockstep"}
	if u.app.env.homeFlag != "" {
		words = append(words, "--home", u.state.home)
	}
	words = append(words, "up")
	if u.opts.detach {
		words = append(words, "--detach")
	}
	if u.opts.server {
		words = append(words, "--server")
	}
	if u.opts.prefer != "" {
		words = append(words, "--prefer", u.opts.prefer)
	}
	if u.opts.only != "" {
		words = append(words, "--only", u.opts.only)
	}
	words = append(words, "--name", name, u.app.env.portablePath(root))
	return words.String()
}

// askFolder asks which of the folders the directory root is, or whether it is a new one called
// newName. It accepts a number or a name, and returns the name.
func askFolder(ctx context.Context, asker *prompt.Asker, root, newName string, folders []api.Folder) (string, error) {
	fmt.Fprintf(asker.Stderr, "Which folder is %s?\n", output.Printable(root))
	var names []string
	for _, f := range folders {
		names = append(names, f.Name)
		fmt.Fprintf(asker.Stderr, "  %d  %s (%s, %s)\n", len(names), cmp.Or(f.Title, f.Name),
			output.Plural(f.Files, "file", "files"), output.Size(int64(f.Bytes)))
	}
	names = append(names, newName)
	fmt.Fprintf(asker.Stderr, "  %d  a new folder, named %s\n", len(names), newName)
	for {
		answer, err := asker.Ask(ctx, fmt.Sprintf("Choose 1 to %d:", len(names)))
		if err != nil {
			return "", err
		}
		if number, err := strconv.Atoi(answer); err == nil && number >= 1 && number <= len(names) {
			return names[number-1], nil
		}
		if answer == "" {
			return "", errors.New("up: the directory was not added; run the same command again to choose a folder")
		}
		if name := folderCalled(folders, answer); name != "" {
			return name, nil
		}
		if spelling.Same(answer, newName) {
			return newName, nil
		}
	}
}

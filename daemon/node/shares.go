package node

import (
	"context"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/drive"
	"github.com/lockstep-sync/lockstep/daemon/history/author"
	"github.com/lockstep-sync/lockstep/daemon/node/shareadmin"
	"github.com/lockstep-sync/lockstep/daemon/web/site"
)

// newShareAdmin returns the owner's operations on shares. ownURL is as in site.Finder.
func newShareAdmin(n *node, ownURL func() string) *shareadmin.Service {
	authors := author.NewSource(n.proposer, n.chunks, n.quorum)
	flush := func(ctx context.Context, target api.Target) error {
		folder, engine, _, err := n.registry.Resolve(target)
		if err != nil {
			return err
		}
		by, err := authors.Of(folder, engine)
		if err != nil {
			return err
		}
		return author.Flush(ctx, by)
	}
	makeDirectory := func(ctx context.Context, target api.Target) error {
		folder, _, path, err := n.registry.Resolve(target)
		if err != nil {
			return err
		}
		return drive.MakeDirectories(path, func(change api.DriveChange) error {
			change.Folder = folder.Name
			_, err := n.writer.Change(ctx, change, nil)
			return err
		})
	}
	sites := &site.Finder{
		Self: n.self, Machine: n.machine, Quorum: n.quorum, Presence: n.peers.Presence, Requests: n.peers.Requests,
		OwnURL: ownURL, OwnCutOff: n.public.CutOff, SelfSigned: n.public.SelfSigned,
	}
	return shareadmin.New(shareadmin.Options{
		Machine: n.machine, Members: n.members, Quorum: n.quorum, Proposer: n.proposer, Folders: n.registry,
		Host: n.host, Resolve: n.history.Committed, Flush: flush, MakeDirectory: makeDirectory, Sites: sites,
		Revocations: n.revocations, CreateFolder: n.manager.CreateFolder, Apps: n.appGate,
	})
}

func newSitePublisher(n *node) *site.Publisher {
	return &site.Publisher{Self: n.self, Machine: n.machine, Proposer: n.proposer, Gateway: n.gateway, Log: n.log}
}

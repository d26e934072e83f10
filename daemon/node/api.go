package node

import (
	"context"
	"errors"
	"net"
	"os"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/api/server"
	"github.com/lockstep-sync/lockstep/daemon/cluster/rejoin"
	"github.com/lockstep-sync/lockstep/daemon/manager"
	"github.com/lockstep-sync/lockstep/daemon/node/admin"
	"github.com/lockstep-sync/lockstep/daemon/node/shareadmin"
	"github.com/lockstep-sync/lockstep/daemon/status/space"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup"
	"github.com/lockstep-sync/lockstep/daemon/storage/offload"
	"github.com/lockstep-sync/lockstep/daemon/web/site"
	"github.com/lockstep-sync/lockstep/daemon/web/ui"
)

// api binds the operations on the node to its components.
func (n *node) api() api.Handlers {
	folders := n.folderService()
	memberAdmin := admin.New(admin.Options{
		Members: n.members, Quorum: n.quorum, Machine: n.machine, Local: n.local, Raft: n.raft, Peers: n.peers.Presence,
		Proposer: n.proposer, Folders: n.registry, Manager: n.manager, Addresses: n.addresses, Fail: n.failed.send,
		Keepers: n.keepers, Admission: n.admission, Home: n.home, Wait: n.waiter.Wait, Relay: n.relay.Status,
	})
	storage := backup.Storage{Backups: n.backups, Collector: n.purger, Verifier: n.scrubber}
	offloader := offload.New(offload.Options{
		Machine: n.machine, Quorum: n.quorum, Folders: n.registry, Manager: n.manager, Keepers: n.keepers,
		Collector: n.collector, Checkpoints: n.checkpoints, WaitError: n.waiter.WaitError,
	})
	figures := &space.Reporter{
		Usage: n.usage, Machine: n.machine, Members: n.members, Folders: n.registry, Peers: n.peers.Presence,
		Chunks:        n.chunks,
		UploadBytes:   n.uploadBytes,
		UploadSenders: n.uploads.List,
	}
	estimator := &space.Estimator{
		Home: n.home, Machine: n.machine, Members: n.members, Quorum: n.quorum, Folders: n.registry,
		Chunks: n.chunks, CheckRoot: n.manager.CheckRoot,
	}
	shares := newShareAdmin(n, n.gateway.URL)
	resender := shareadmin.Resender{
		Shares: shares, Search: n.keepers, Authors: n.authors, Engines: n.registry.Engines,
		Stores: rechecker{chunks: n.chunks, backups: n.backups},
	}
	publisher := newSitePublisher(n)
	recovery := newRecovery(n.environment, n.storeLayer, n.networkLayer, n.consensusLayer, n.folderLayer, n.storageLayer)
	joiner := rejoin.NewJoiner(n.home, n.addresses, n.members, n.machine, n.local, n.standings, n.failed.send)

	h := api.Handlers{}
	api.OpStatus.Handle(h, n.reporter.Status)
	api.OpWhy.Handle(h, n.reporter.Why)
	api.OpStates.Handle(h, n.reporter.States)
	api.OpWait.Handle(h, n.waiter.Wait)
	api.OpEvents.Handle(h, n.observer.Events)
	api.OpDismiss.Handle(h, n.alerts.Dismiss)
	api.OpDoctor.Handle(h, n.diagnostics.Doctor)

	api.OpTrace.Handle(h, folders.Trace)
	api.OpFolders.Handle(h, folders.Folders)
	api.OpFolderAdd.Handle(h, folders.FolderAdd)
	api.OpFolderRemove.Handle(h, shares.WarnOfRemoval(folders.FolderRemove))
	api.OpFolderForget.Handle(h, folders.FolderForget)
	api.OpFolderSet.Handle(h, folders.FolderSet)
	api.OpFolderFree.Handle(h, offloader.Free)
	api.OpFolderKeep.Handle(h, offloader.Keep)
	api.OpSelection.Handle(h, folders.Selection)
	api.OpExcluded.Handle(h, folders.Excluded)
	api.OpFolderPause.Handle(h, folders.FolderPause)
	api.OpFolderMove.Handle(h, folders.FolderMove)
	api.OpFolderAllow.Handle(h, folders.FolderAllow)
	api.OpFolderRevert.Handle(h, folders.FolderRevert)
	api.OpBeginTransaction.Handle(h, folders.BeginTransaction)
	api.OpEndTransaction.Handle(h, folders.EndTransaction)
	api.OpForgetIgnored.Handle(h, folders.ForgetIgnored)
	api.OpUnignored.Handle(h, folders.Unignored)
	api.OpIgnored.Handle(h, folders.Ignored)
	api.OpIgnoreRules.Handle(h, folders.IgnoreRules)
	api.OpSetIgnoreRules.Handle(h, folders.SetIgnoreRules)

	n.history.Handle(h)
	api.OpActivity.Handle(h, n.history.Activity)
	api.OpRollback.Handle(h, n.rewind.Rollback)
	api.OpUndo.Handle(h, n.rewind.Undo)
	api.OpUndelete.Handle(h, n.rewind.Undelete)
	api.OpTag.Handle(h, n.rewind.Tag)
	api.OpConflicts.Handle(h, n.conflicts.List)
	api.OpConflictShow.Handle(h, n.conflicts.Show)
	api.OpConflictResolve.Handle(h, n.conflicts.Resolve)

	api.OpDriveStat.Handle(h, n.trees.Stat)
	api.OpDriveLocate.Handle(h, n.trees.Locate)
	api.OpDriveList.Handle(h, n.trees.List)
	api.OpDriveIndex.Handle(h, n.trees.Index)
	api.OpDriveWatch.Handle(h, n.writer.Watch)
	api.OpDriveRead.Handle(h, n.reader.Read)
	api.OpDrivePhoto.Handle(h, n.reader.Photo)
	api.OpDriveChange.Handle(h, n.writer.Change)
	api.OpDriveArrange.Handle(h, n.arranger.Arrange)
	api.OpPhotoDays.Handle(h, n.photos.Days)
	api.OpPhotos.Handle(h, n.photos.List)

	api.OpPurge.Handle(h, n.purger.Purge)
	api.OpPurges.Handle(h, n.purger.Purges)
	api.OpRemovedFolders.Handle(h, n.purger.RemovedFolders)
	api.OpFolderRestore.Handle(h, n.purger.FolderRestore)
	api.OpFolderDestroy.Handle(h, n.purger.FolderDestroy)
	api.OpSpace.Handle(h, figures.Space)
	api.OpDiscardUploads.Handle(h, n.uploads.Discard)
	api.OpFolderEstimate.Handle(h, estimator.Estimate)
	api.OpRetention.Handle(h, n.pruner.Retention)
	api.OpGC.Handle(h, storage.GC)
	api.OpVerify.Handle(h, storage.Verify)
	api.OpBackupAdd.Handle(h, recovery.AddBackup)
	api.OpBackupKey.Handle(h, n.backups.UnconfirmedKey)
	api.OpBackupConfirmKey.Handle(h, n.backups.ConfirmKey)
	api.OpBackupTest.Handle(h, n.backups.Test)
	api.OpBackupRemove.Handle(h, recovery.RemoveBackup)

	api.OpNodes.Handle(h, n.reporter.Cluster.Nodes)
	api.OpInvite.Handle(h, n.diagnostics.AdviseInvite(n.admission.Invite))
	api.OpInvites.Handle(h, n.admission.Invites)
	api.OpInviteRevoke.Handle(h, n.admission.RevokeInvites)
	api.OpJoin.Handle(h, joiner.Join)
	api.OpRejoin.Handle(h, joiner.Rejoin)
	api.OpNodeRemove.Handle(h, shares.WarnOfMachineRemoval(memberAdmin.NodeRemove))
	api.OpLeave.Handle(h, shares.WarnOfLeaving(memberAdmin.Leave))
	api.OpSetUp.Handle(h, refuseSetUp)
	api.OpSetUpRecover.Handle(h, refuseSetUp)
	api.OpNodeSet.Handle(h, memberAdmin.NodeSet)
	api.OpRelayUse.Handle(h, n.relaySetting.Use)
	api.OpRelayOff.Handle(h, n.relaySetting.Off)
	api.OpNodeLead.Handle(h, memberAdmin.NodeLead)
	api.OpRecover.Handle(h, recovery.Recover)
	api.OpBackupReconnect.Handle(h, recovery.Reconnect)
	api.OpUpgradeFinish.Handle(h, n.upgrades.Finish)

	api.OpShareAdd.Handle(h, n.diagnostics.AdviseShare(shares.Add))
	api.OpShareLink.Handle(h, shares.Link)
	api.OpShareSet.Handle(h, shares.Set)
	api.OpShareRemove.Handle(h, shares.Remove)
	api.OpShareRevoke.Handle(h, shares.Revoke)
	people := shareadmin.NewPeople(shares)
	api.OpPersonAdd.Handle(h, people.Add)
	api.OpPersonSet.Handle(h, people.Set)
	api.OpPersonRemove.Handle(h, people.Remove)
	api.OpRestored.Handle(h, resender.Restored)
	api.OpPeople.Handle(h, people.List)
	api.OpDeviceAdd.Handle(h, shares.AddDevice)
	api.OpDeviceRemove.Handle(h, shares.RemoveDevice)
	api.OpDevices.Handle(h, shares.Devices)
	api.OpShares.Handle(h, shares.List)
	api.OpShareAudience.Handle(h, shares.Audience)

	api.OpPublicPlan.Handle(h, n.public.Plan)
	api.OpPublicOn.Handle(h, site.Publishing(publisher, n.public.On))
	api.OpPublicOff.Handle(h, site.Publishing(publisher, n.public.Off))
	api.OpPublicStatus.Handle(h, n.public.Status)
	return h
}

// folderService returns the service that adds and configures folders.
func (n *node) folderService() *manager.Service {
	return manager.NewService(n.manager, manager.ServiceOptions{
		NodeName: n.cfg.Name, Members: n.members, Quorum: n.quorum, Raft: n.raft,
		Detach: n.keepers.Detach, WaitError: n.waiter.WaitError,
	})
}

// serveAPI serves a node's handlers, the accepted shares and the operations on the process on l until ctx is done.
func (d *daemon) serveAPI(ctx context.Context, l net.Listener, handlers api.Handlers) error {
	d.handleProcess(handlers)
	service := withMounts{home: d.home, service: d.shares.Route(handlers)}
	d.uiNode.use(service)
	defer d.uiNode.use(nil)
	return server.New(service, d.log).Run(ctx, l)
}

// handleProcess binds the operations that work whether or not the node runs.
func (d *daemon) handleProcess(h api.Handlers) {
	api.OpStop.Handle(h, d.stop)
	api.OpRestart.Handle(h, d.restart)
	api.OpConfig.Handle(h, d.configure)
	api.OpUILogin.Handle(h, d.uiLogin)
	api.OpAutostart.Handle(h, d.autostart)
	api.OpMountsChanged.Handle(h, d.mountsChanged)
	api.OpSetUpProgress.Handle(h, d.fromBackup.describe)
	api.OpBackupSSH.Handle(h, d.prepareSSH)
}

func (d *daemon) prepareSSH(ctx context.Context, r api.BackupSSHRequest) (api.BackupSSHResult, error) {
	return backup.PrepareSSH(ctx, d.home, r)
}

func (d *daemon) stop(context.Context, api.StopRequest) (api.StopResult, error) {
	if d.opts.Stop == nil {
		return api.StopResult{}, errors.New("this daemon cannot be stopped through its socket")
	}
	d.opts.Stop()
	return api.StopResult{PID: os.Getpid()}, nil
}

func (d *daemon) autostart(ctx context.Context, r api.AutostartRequest) (api.Autostart, error) {
	if d.opts.Autostart == nil {
		return api.Autostart{State: api.AutostartExternal, Supervised: true}, nil
	}
	return d.opts.Autostart(ctx, r)
}

func (d *daemon) uiLogin(ctx context.Context, r api.UILoginRequest) (api.UILogin, error) {
	if d.ui == nil {
		return api.UILogin{}, ui.ErrOff
	}
	return d.ui.Login(ctx, r)
}

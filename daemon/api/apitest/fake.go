// Package controltest provides a fake control.Service for testing API clients.
package controltest

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"testing"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// Fake is a control.Service that delegates each method to a function field. A method fails if
// its field is nil.
type Fake struct {
	control.PurgeService // must be set by tests that use it

	OnStatus       func(control.StatusRequest) (control.Status, error)
	OnFolderAdd    func(control.FolderAddRequest) (control.FolderAddResult, error)
	OnFolders      func() ([]control.Folder, error)
	OnFolderRemove func(control.FolderRemoveRequest) (control.FolderRemoveResult, error)
	OnFolderSet    func(control.FolderSetRequest) (control.FolderSettings, error)
	OnFolderPause  func(control.FolderPauseRequest) (control.FolderPauseResult, error)
	OnFolderMove   func(control.FolderMoveRequest) (control.FolderMoveResult, error)
	OnFolderAllow  func(control.FolderAllowRequest) (control.FolderAllowResult, error)
	OnFolderRevert func(control.FolderRevertRequest) (control.FolderRevertResult, error)
	OnWait         func(context.Context, control.WaitRequest) (control.WaitResult, error)
	OnLog          func(control.LogRequest, func(control.LogEntry) error) (control.Freshness, error)
	OnCat          func(control.CatRequest, func(control.CatInfo) io.Writer) error
	OnRollback     func(control.RollbackRequest, func(control.RollbackChange) error) (control.RollbackResult, error)
	OnList         func(control.ListRequest) (control.ListPage, error)
	OnUndelete     func(control.UndeleteRequest, func(control.RollbackChange) error) (control.UndeleteResult, error)
	OnFolderForget func(control.FolderForgetRequest) (control.FolderForgetResult, error)
	OnIgnored      func(control.IgnoredRequest, func(control.Ignored) error) error
	OnActivity     func(control.ActivityRequest) (control.Activity, error)
	OnIgnoreRules  func(control.IgnoreRulesRequest) (control.IgnoreRules, error)
	OnSetIgnore    func(control.SetIgnoreRulesRequest) (control.IgnoreRules, error)
	OnConflicts    func(control.ConflictsRequest, func(control.Conflict) error) error
	OnConflict     func(control.ConflictRequest) (control.ConflictDetail, error)
	OnResolve      func(control.ResolveRequest, io.Reader) (control.ResolveResult, error)
	OnNodes        func() ([]control.ClusterMember, error)
	OnJoin         func(control.JoinRequest) (control.JoinResult, error)
	OnInvite       func(control.InviteRequest) (control.Invite, error)
	OnNodeRemove   func(control.NodeRemoveRequest) (control.NodeRemoveResult, error)
	OnNodeSet      func(control.NodeSetRequest) (control.NodeSetResult, error)
	OnRecover      func(control.RecoverRequest) (control.RecoverResult, error)
	OnBackup       func(func(control.BackupInfo) io.Writer) (control.BackupResult, error)
	OnNodeLead     func(control.NodeLeadRequest) (control.NodeLeadResult, error)
	OnEvents       func(context.Context, control.EventsRequest, func([]control.Event) error) error
	OnWhy          func(control.WhyRequest) (control.WhyResult, error)
	OnTrace        func(control.TraceRequest) ([]control.Step, error)
	OnDoctor       func(control.DoctorRequest) (control.DoctorReport, error)
	OnGC           func(control.GCRequest) (control.GCResult, error)
	OnSpace        func(control.SpaceRequest) (control.Space, error)
	OnVerify       func(control.VerifyRequest, func(control.VerifyItem) error) (control.VerifyResult, error)
	HistoryAnswers
}

var errUnset = errors.New("controltest: no handler is set for this request")

// Serve serves f on the socket of home until the test ends.
func Serve(tb testing.TB, home string, f *Fake) {
	tb.Helper()
	l, err := control.Listen(home)
	if err != nil {
		tb.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- control.NewServer(f, slog.New(slog.DiscardHandler)).Run(ctx, l) }()
	tb.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			tb.Errorf("control server: %v", err)
		}
	})
}

// Status implements control.Service.
func (f *Fake) Status(_ context.Context, r control.StatusRequest) (control.Status, error) {
	if f.OnStatus == nil {
		return control.Status{}, errUnset
	}
	return f.OnStatus(r)
}

// FolderAdd implements control.Service.
func (f *Fake) FolderAdd(_ context.Context, r control.FolderAddRequest) (control.FolderAddResult, error) {
	if f.OnFolderAdd == nil {
		return control.FolderAddResult{}, errUnset
	}
	return f.OnFolderAdd(r)
}

// Folders implements control.Service.
func (f *Fake) Folders(context.Context) ([]control.Folder, error) {
	if f.OnFolders == nil {
		return nil, errUnset
	}
	return f.OnFolders()
}

// FolderRemove implements control.Service.
func (f *Fake) FolderRemove(_ context.Context, r control.FolderRemoveRequest) (control.FolderRemoveResult, error) {
	if f.OnFolderRemove == nil {
		return control.FolderRemoveResult{}, errUnset
	}
	return f.OnFolderRemove(r)
}

// FolderSet implements control.Service.
func (f *Fake) FolderSet(_ context.Context, r control.FolderSetRequest) (control.FolderSettings, error) {
	if f.OnFolderSet == nil {
		return control.FolderSettings{}, errUnset
	}
	return f.OnFolderSet(r)
}

// FolderPause implements control.Service.
func (f *Fake) FolderPause(_ context.Context, r control.FolderPauseRequest) (control.FolderPauseResult, error) {
	if f.OnFolderPause == nil {
		return control.FolderPauseResult{}, errUnset
	}
	return f.OnFolderPause(r)
}

// FolderMove implements control.Service.
func (f *Fake) FolderMove(_ context.Context, r control.FolderMoveRequest) (control.FolderMoveResult, error) {
	if f.OnFolderMove == nil {
		return control.FolderMoveResult{}, errUnset
	}
	return f.OnFolderMove(r)
}

// FolderAllow implements control.Service.
func (f *Fake) FolderAllow(_ context.Context, r control.FolderAllowRequest) (control.FolderAllowResult, error) {
	if f.OnFolderAllow == nil {
		return control.FolderAllowResult{}, errUnset
	}
	return f.OnFolderAllow(r)
}

// FolderRevert implements control.Service.
func (f *Fake) FolderRevert(_ context.Context, r control.FolderRevertRequest) (control.FolderRevertResult, error) {
	if f.OnFolderRevert == nil {
		return control.FolderRevertResult{}, errUnset
	}
	return f.OnFolderRevert(r)
}

// Wait implements control.Service.
func (f *Fake) Wait(ctx context.Context, r control.WaitRequest) (control.WaitResult, error) {
	if f.OnWait == nil {
		return control.WaitResult{}, errUnset
	}
	return f.OnWait(ctx, r)
}

// Log implements control.Service.
func (f *Fake) Log(_ context.Context, r control.LogRequest, emit func(control.LogEntry) error) (control.Freshness, error) {
	if f.OnLog == nil {
		return control.Freshness{}, errUnset
	}
	return f.OnLog(r, emit)
}

// Cat implements control.Service.
func (f *Fake) Cat(_ context.Context, r control.CatRequest, start func(control.CatInfo) io.Writer) error {
	if f.OnCat == nil {
		return errUnset
	}
	return f.OnCat(r, start)
}

// List implements control.Service.
func (f *Fake) List(_ context.Context, r control.ListRequest) (control.ListPage, error) {
	if f.OnList == nil {
		return control.ListPage{}, errUnset
	}
	return f.OnList(r)
}

// Activity implements control.Service.
func (f *Fake) Activity(_ context.Context, r control.ActivityRequest) (control.Activity, error) {
	if f.OnActivity == nil {
		return control.Activity{}, errUnset
	}
	return f.OnActivity(r)
}

// IgnoreRules implements control.Service.
func (f *Fake) IgnoreRules(_ context.Context, r control.IgnoreRulesRequest) (control.IgnoreRules, error) {
	if f.OnIgnoreRules == nil {
		return control.IgnoreRules{}, errUnset
	}
	return f.OnIgnoreRules(r)
}

// SetIgnoreRules implements control.Service.
func (f *Fake) SetIgnoreRules(_ context.Context, r control.SetIgnoreRulesRequest) (control.IgnoreRules, error) {
	if f.OnSetIgnore == nil {
		return control.IgnoreRules{}, errUnset
	}
	return f.OnSetIgnore(r)
}

// Undelete implements control.Service.
func (f *Fake) Undelete(_ context.Context, r control.UndeleteRequest, emit func(control.RollbackChange) error) (control.UndeleteResult, error) {
	if f.OnUndelete == nil {
		return control.UndeleteResult{}, errUnset
	}
	return f.OnUndelete(r, emit)
}

// Rollback implements control.Service.
func (f *Fake) Rollback(_ context.Context, r control.RollbackRequest, emit func(control.RollbackChange) error) (control.RollbackResult, error) {
	if f.OnRollback == nil {
		return control.RollbackResult{}, errUnset
	}
	return f.OnRollback(r, emit)
}

// BeginTransaction implements control.Service.
func (f *Fake) BeginTransaction(context.Context, control.TransactionRequest) (control.TransactionResult, error) {
	return control.TransactionResult{}, errUnset
}

// EndTransaction implements control.Service.
func (f *Fake) EndTransaction(context.Context, control.TransactionRequest) (control.TransactionResult, error) {
	return control.TransactionResult{}, errUnset
}

// FolderForget implements control.Service.
func (f *Fake) FolderForget(_ context.Context, r control.FolderForgetRequest) (control.FolderForgetResult, error) {
	if f.OnFolderForget == nil {
		return control.FolderForgetResult{}, errUnset
	}
	return f.OnFolderForget(r)
}

// Verify implements control.Service.
func (f *Fake) Verify(_ context.Context, r control.VerifyRequest, emit func(control.VerifyItem) error) (control.VerifyResult, error) {
	if f.OnVerify == nil {
		return control.VerifyResult{}, errUnset
	}
	return f.OnVerify(r, emit)
}

// Ignored implements control.Service.
func (f *Fake) Ignored(_ context.Context, r control.IgnoredRequest, emit func(control.Ignored) error) error {
	if f.OnIgnored == nil {
		return errUnset
	}
	return f.OnIgnored(r, emit)
}

// Conflicts implements control.Service.
func (f *Fake) Conflicts(_ context.Context, r control.ConflictsRequest, emit func(control.Conflict) error) error {
	if f.OnConflicts == nil {
		return errUnset
	}
	return f.OnConflicts(r, emit)
}

// ConflictShow implements control.Service.
func (f *Fake) ConflictShow(_ context.Context, r control.ConflictRequest) (control.ConflictDetail, error) {
	if f.OnConflict == nil {
		return control.ConflictDetail{}, errUnset
	}
	return f.OnConflict(r)
}

// ConflictResolve implements control.Service.
func (f *Fake) ConflictResolve(_ context.Context, r control.ResolveRequest, with io.Reader) (control.ResolveResult, error) {
	if f.OnResolve == nil {
		return control.ResolveResult{}, errUnset
	}
	return f.OnResolve(r, with)
}

// Nodes implements control.Service.
func (f *Fake) Nodes(context.Context) ([]control.ClusterMember, error) {
	if f.OnNodes == nil {
		return nil, errUnset
	}
	return f.OnNodes()
}

// Join implements control.Service.
func (f *Fake) Join(_ context.Context, r control.JoinRequest) (control.JoinResult, error) {
	if f.OnJoin == nil {
		return control.JoinResult{}, errUnset
	}
	return f.OnJoin(r)
}

// Invite implements control.Service.
func (f *Fake) Invite(_ context.Context, r control.InviteRequest) (control.Invite, error) {
	if f.OnInvite == nil {
		return control.Invite{}, errUnset
	}
	return f.OnInvite(r)
}

// Recover implements control.Service.
func (f *Fake) Recover(_ context.Context, r control.RecoverRequest) (control.RecoverResult, error) {
	if f.OnRecover == nil {
		return control.RecoverResult{}, errUnset
	}
	return f.OnRecover(r)
}

// Events implements control.Service.
func (f *Fake) Events(ctx context.Context, r control.EventsRequest, emit func([]control.Event) error) error {
	if f.OnEvents == nil {
		return errUnset
	}
	return f.OnEvents(ctx, r, emit)
}

// Why implements control.Service.
func (f *Fake) Why(_ context.Context, r control.WhyRequest) (control.WhyResult, error) {
	if f.OnWhy == nil {
		return control.WhyResult{}, errUnset
	}
	return f.OnWhy(r)
}

// Trace implements control.Service.
func (f *Fake) Trace(_ context.Context, r control.TraceRequest) ([]control.Step, error) {
	if f.OnTrace == nil {
		return nil, errUnset
	}
	return f.OnTrace(r)
}

// Doctor implements control.Service.
func (f *Fake) Doctor(_ context.Context, r control.DoctorRequest) (control.DoctorReport, error) {
	if f.OnDoctor == nil {
		return control.DoctorReport{}, errUnset
	}
	return f.OnDoctor(r)
}

// GC implements control.Service.
func (f *Fake) GC(_ context.Context, r control.GCRequest) (control.GCResult, error) {
	if f.OnGC == nil {
		return control.GCResult{}, errUnset
	}
	return f.OnGC(r)
}

// Space implements control.Service.
func (f *Fake) Space(_ context.Context, r control.SpaceRequest) (control.Space, error) {
	if f.OnSpace == nil {
		return control.Space{}, errUnset
	}
	return f.OnSpace(r)
}

// RemoteAdd implements control.Service. It always fails.
func (*Fake) RemoteAdd(context.Context, control.RemoteAddRequest) (control.RemoteAddResult, error) {
	return control.RemoteAddResult{}, errUnset
}

// RemoteRemove implements control.Service. It always fails.
func (*Fake) RemoteRemove(context.Context, control.RemoteRemoveRequest) (control.RemoteRemoveResult, error) {
	return control.RemoteRemoveResult{}, errUnset
}

var _ control.Service = (*Fake)(nil)

// HistoryAnswers holds a Fake's handlers for history requests.
type HistoryAnswers struct {
	OnShow func(control.ShowRequest, func(control.ShowItem) error) error
	OnDiff func(control.DiffRequest, func(control.DiffItem) error) error
	OnTree func(control.TreeRequest, func(control.TreeItem) error) error
	OnTag  func(control.TagRequest) (control.Tag, error)
	OnTags func(control.TagsRequest) ([]control.Tag, error)

	OnRetention func(control.RetentionRequest, func(control.RevisionDecision) error) (control.RetentionResult, error)
}

// Retention implements control.Service.
func (f *HistoryAnswers) Retention(_ context.Context, r control.RetentionRequest, emit func(control.RevisionDecision) error) (control.RetentionResult, error) {
	if f.OnRetention == nil {
		return control.RetentionResult{}, errUnset
	}
	return f.OnRetention(r, emit)
}

// Show implements control.Service.
func (f *HistoryAnswers) Show(_ context.Context, r control.ShowRequest, emit func(control.ShowItem) error) error {
	if f.OnShow == nil {
		return errUnset
	}
	return f.OnShow(r, emit)
}

// Diff implements control.Service.
func (f *HistoryAnswers) Diff(_ context.Context, r control.DiffRequest, emit func(control.DiffItem) error) error {
	if f.OnDiff == nil {
		return errUnset
	}
	return f.OnDiff(r, emit)
}

// Tree implements control.Service.
func (f *HistoryAnswers) Tree(_ context.Context, r control.TreeRequest, emit func(control.TreeItem) error) error {
	if f.OnTree == nil {
		return errUnset
	}
	return f.OnTree(r, emit)
}

// Tag implements control.Service.
func (f *HistoryAnswers) Tag(_ context.Context, r control.TagRequest) (control.Tag, error) {
	if f.OnTag == nil {
		return control.Tag{}, errUnset
	}
	return f.OnTag(r)
}

// Tags implements control.Service.
func (f *HistoryAnswers) Tags(_ context.Context, r control.TagsRequest) ([]control.Tag, error) {
	if f.OnTags == nil {
		return nil, errUnset
	}
	return f.OnTags(r)
}

// NodeRemove implements control.Service.
func (f *Fake) NodeRemove(_ context.Context, r control.NodeRemoveRequest) (control.NodeRemoveResult, error) {
	if f.OnNodeRemove == nil {
		return control.NodeRemoveResult{}, errUnset
	}
	return f.OnNodeRemove(r)
}

// NodeSet implements control.Service.
func (f *Fake) NodeSet(_ context.Context, r control.NodeSetRequest) (control.NodeSetResult, error) {
	if f.OnNodeSet == nil {
		return control.NodeSetResult{}, errUnset
	}
	return f.OnNodeSet(r)
}

// NodeLead implements control.Service.
func (f *Fake) NodeLead(_ context.Context, r control.NodeLeadRequest) (control.NodeLeadResult, error) {
	if f.OnNodeLead == nil {
		return control.NodeLeadResult{}, errUnset
	}
	return f.OnNodeLead(r)
}

// Backup implements control.Service.
func (f *Fake) Backup(_ context.Context, _ control.BackupRequest, start func(control.BackupInfo) io.Writer) (control.BackupResult, error) {
	if f.OnBackup == nil {
		return control.BackupResult{}, errUnset
	}
	return f.OnBackup(start)
}

package api

import (
	"context"
	"io"

	"github.com/lockstep-sync/lockstep/daemon/api"
)

// Service implements control.Service by delegating each request to the component
// that handles it. All fields are required.
type Service struct {
	control.FolderService
	control.HistoryService
	control.PurgeService
	control.ConflictService
	control.RemoteService
	Reporter
	Waiter
	Tracer
	EventSource
	Diagnostics
	MemberLister
	Inviter
	Joiner
	MemberAdmin
	UsageReporter
	Pruner
	Collector
	Verifier
	BackupWriter
}

var _ control.Service = (*Service)(nil)

// Reporter reports the sync state of folders and paths.
type Reporter interface {
	Status(ctx context.Context, r control.StatusRequest) (control.Status, error)
	Why(ctx context.Context, r control.WhyRequest) (control.WhyResult, error)
}

// Waiter waits for folders to be in sync.
type Waiter interface {
	Wait(ctx context.Context, r control.WaitRequest) (control.WaitResult, error)
}

// Tracer reports the sync steps of a path.
type Tracer interface {
	Trace(ctx context.Context, r control.TraceRequest) ([]control.Step, error)
}

// EventSource streams events.
type EventSource interface {
	Events(ctx context.Context, r control.EventsRequest, emit func([]control.Event) error) error
}

// Diagnostics checks the node for common problems.
type Diagnostics interface {
	Doctor(ctx context.Context, r control.DoctorRequest) (control.DoctorReport, error)
}

// MemberLister lists the members.
type MemberLister interface {
	Nodes(ctx context.Context) ([]control.ClusterMember, error)
}

// Inviter issues join tokens.
type Inviter interface {
	Invite(ctx context.Context, r control.InviteRequest) (control.Invite, error)
}

// Joiner applies join tokens to this node.
type Joiner interface {
	Join(ctx context.Context, r control.JoinRequest) (control.JoinResult, error)
}

// MemberAdmin changes the membership.
type MemberAdmin interface {
	NodeRemove(ctx context.Context, r control.NodeRemoveRequest) (control.NodeRemoveResult, error)
	NodeSet(ctx context.Context, r control.NodeSetRequest) (control.NodeSetResult, error)
	NodeLead(ctx context.Context, r control.NodeLeadRequest) (control.NodeLeadResult, error)
	Recover(ctx context.Context, r control.RecoverRequest) (control.RecoverResult, error)
}

// UsageReporter reports disk usage.
type UsageReporter interface {
	Space(ctx context.Context, r control.SpaceRequest) (control.Space, error)
}

// Pruner evaluates retention policies.
type Pruner interface {
	Retention(ctx context.Context, r control.RetentionRequest, emit func(control.RevisionDecision) error) (control.RetentionResult, error)
}

// Collector collects garbage.
type Collector interface {
	GC(ctx context.Context, r control.GCRequest) (control.GCResult, error)
}

// Verifier verifies stored data.
type Verifier interface {
	Verify(ctx context.Context, r control.VerifyRequest, emit func(control.VerifyItem) error) (control.VerifyResult, error)
}

// BackupWriter creates backups.
type BackupWriter interface {
	Backup(ctx context.Context, r control.BackupRequest, start func(control.BackupInfo) io.Writer) (control.BackupResult, error)
}

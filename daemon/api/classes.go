package api

import "github.com/lockstep-sync/lockstep/daemon/api/reason"

// classes has the class of every reason whose class is not CodeFailed.
var classes = map[reason.Code]Code{
	reason.InvalidRequest:     CodeUsage,
	reason.InvalidBucketCount: CodeUsage,
	reason.InvalidSampleSize:  CodeUsage,
	reason.InvalidTimeRange:   CodeUsage,
	reason.InvalidCursor:      CodeUsage,
	reason.TagOnPath:          CodeUsage,
	reason.TrialPolicy:        CodeUsage,
	reason.PurgeWholeFolder:   CodeUsage,
	reason.InvalidIgnoreRules: CodeUsage,
	reason.UnknownSetting:     CodeUsage,
	reason.InvalidSetting:     CodeUsage,
	reason.InvalidAddress:     CodeUsage,
	reason.AmbiguousNode:      CodeUsage,
	reason.AcceptJoinToken:    CodeUsage,
	reason.RemoveSelf:         CodeUsage,

	reason.TimedOut:            CodeTimeout,
	reason.WaitTimedOut:        CodeTimeout,
	reason.LogNotCaughtUp:      CodeTimeout,
	reason.RemotesNotReady:     CodeTimeout,
	reason.TransactionTimedOut: CodeTimeout,
	reason.JoinTimedOut:        CodeTimeout,
	reason.StillVoter:          CodeTimeout,
	reason.DaemonUnresponsive:  CodeTimeout,

	reason.NotSetUp: CodeNotRunning,

	reason.BackupIncomplete: CodeProblems,
	reason.BackupCorrupt:    CodeProblems,

	reason.RejoinNoQuorum:    CodeNoQuorum,
	reason.JoinUnavailable:   CodeNoQuorum,
	reason.CopyNotAdmitted:   CodeNoQuorum,
	reason.JoinUndecided:     CodeNoQuorum,
	reason.CommitNotProposed: CodeNoQuorum,
	reason.CommitUnconfirmed: CodeNoQuorum,
	reason.NodeRepairing:     CodeNoQuorum,
}

// classOf returns the class of an error that has the given reason.
func classOf(code reason.Code) Code {
	if class, ok := classes[code]; ok {
		return class
	}
	return CodeFailed
}

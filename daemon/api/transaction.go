package api

import "time"

// Operations on transactions.
var (
	// OpBeginTransaction needs a quorum. The result only names the path.
	OpBeginTransaction = unary[TransactionRequest, TransactionResult](Operation{
		Name: "transaction/begin", Timeout: quickTimeout,
		Summary: "Bring a path up to date and suspend its syncing",
		Route:   ByFolder, OwnerOnly: "run transactions in it",
	})
	// OpEndTransaction returns a transaction's outcome. An error means that the outcome is unknown.
	OpEndTransaction = unary[TransactionRequest, TransactionResult](Operation{
		Name: "transaction/end", Timeout: storeTimeout,
		Summary: "Commit or discard a transaction",
		Route:   ByFolder, OwnerOnly: "run transactions in it",
	})
)

// TransactionLockPattern matches the names of the lock files that identify transactions.
const TransactionLockPattern = "transaction-*.lock"

// TransactionRequest describes a transaction. Each of its steps takes the same request.
type TransactionRequest struct {
	Target  Target `json:"target"`
	Message string `json:"message"`
	// Lock is the absolute path of a file from lockfile.Create. The transaction is discarded when the lock ends.
	Lock RawPath `json:"lock"`
	// Timeout limits the wait to begin, and the wait for the outcome.
	Timeout time.Duration `json:"timeout"`
	// Commit makes EndTransaction commit. Otherwise it waits for the transaction to be discarded.
	Commit bool `json:"commit"`
}

func (r TransactionRequest) timeout(declared time.Duration) time.Duration {
	return r.Timeout + declared
}

// TransactionResult is the outcome of a transaction.
type TransactionResult struct {
	Folder  string `json:"folder"`
	Path    string `json:"path"`
	PathB64 string `json:"path_b64,omitempty"`
	// Committed is true on success. Revision is 0 unless the transaction changed something.
	Committed bool   `json:"committed"`
	Revision  uint64 `json:"revision"`
	Changes   int    `json:"changes"`
	// Error says why nothing was published. Conflict is true if another node was first.
	Error    string `json:"error,omitempty"`
	Conflict bool   `json:"conflict"`
	// DiscardedDir is the absolute path of the directory that has the discarded files, if there are any.
	DiscardedDir string `json:"discarded_dir,omitempty"`
}

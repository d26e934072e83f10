package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// BackupRequest asks for a backup of the node as a single stream.
type BackupRequest struct{}

// BackupInfo precedes the backup data.
type BackupInfo struct {
	// Bytes is the estimated size: that of the packs or of the current files, whichever is larger.
	// The backup may be smaller or larger.
	Bytes int64 `json:"bytes"`
}

// BackupResult describes a completed backup.
type BackupResult struct {
	Created time.Time      `json:"time"`
	Bytes   int64          `json:"bytes"`
	Folders []BackupFolder `json:"folders"`
	// Uncommitted names the folders with uncommitted local changes, which are not in the
	// backup.
	Uncommitted []string `json:"uncommitted"`
	// Incomplete counts the versions whose content no online member has. IncompleteNames lists the first
	// few.
	Incomplete      uint64   `json:"incomplete"`
	IncompleteNames []string `json:"incomplete_names"`
}

// BackupFolder describes one folder in a backup.
type BackupFolder struct {
	Name     string `json:"name"`
	Revision uint64 `json:"revision"`
	Files    int64  `json:"files"`
	Size     int64  `json:"bytes"`
}

const (
	backupInfoHeader    = "Lockstep-Backup"
	backupResultTrailer = "Lockstep-Backup-Result"
)

// backupTrailer follows the backup data. Exactly one field is set.
type backupTrailer struct {
	Result *BackupResult `json:"result,omitempty"`
	Error  *Error        `json:"error,omitempty"`
}

// backup streams a backup, with BackupInfo in a header and the outcome in a trailer.
func (s *Server) backup(w http.ResponseWriter, r *http.Request) {
	req, ok := decode[BackupRequest](s, w, r)
	if !ok {
		return
	}
	var sent *countingWriter
	res, err := s.svc.Backup(r.Context(), req, func(info BackupInfo) io.Writer {
		raw, _ := json.Marshal(info) // cannot fail for this type
		h := w.Header()
		h.Set("Content-Type", typeBytes)
		h.Set(backupInfoHeader, asciiJSON(raw))
		h.Set("Trailer", backupResultTrailer)
		w.WriteHeader(http.StatusOK)
		sent = &countingWriter{w: w}
		return sent
	})
	if sent == nil {
		if err == nil {
			err = errors.New("backup: the service returned neither data nor an error")
		}
		s.fail(w, err)
		return
	}
	res.Bytes = sent.n
	res.Folders, res.Uncommitted, res.IncompleteNames = nonNil(res.Folders), nonNil(res.Uncommitted), nonNil(res.IncompleteNames)
	end := backupTrailer{Result: &res}
	if err != nil {
		end = backupTrailer{Error: AsError(err)}
	}
	raw, _ := json.Marshal(end)
	w.Header().Set(backupResultTrailer, asciiJSON(raw))
}

// Backup implements Service. If it returns an error, any data already written is unusable.
func (c *Client) Backup(ctx context.Context, r BackupRequest, start func(BackupInfo) io.Writer) (v BackupResult, err error) {
	resp, err := c.send(ctx, "POST", "/v1/backup", r)
	if err != nil {
		return v, err
	}
	defer resp.Body.Close()
	var info BackupInfo
	if err := json.Unmarshal([]byte(resp.Header.Get(backupInfoHeader)), &info); err != nil {
		return v, fmt.Errorf("decode daemon response: %w", err)
	}
	n, err := io.Copy(start(info), resp.Body)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return v, fmt.Errorf("%w after %d bytes", errTruncated, n)
	}
	if err != nil {
		return v, err
	}
	var end backupTrailer
	if json.Unmarshal([]byte(resp.Trailer.Get(backupResultTrailer)), &end) != nil || end.Result == nil && end.Error == nil {
		return v, fmt.Errorf("%w after %d bytes", errTruncated, n)
	}
	if end.Error != nil {
		return v, end.Error
	}
	if end.Result.Bytes != n {
		return v, fmt.Errorf("%w: received %d of %d bytes", errTruncated, n, end.Result.Bytes)
	}
	return *end.Result, nil
}

package link

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/web/access"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// uploadsPath is the tus endpoint below an upload-only link.
const uploadsPath = "uploads"

// inbox is the resumable.Destination of an upload-only link.
type inbox struct{ *visit }

func (b inbox) Owner() string { return fmt.Sprintf("link %x", b.link.Share().ID) }

func (b inbox) Quota(resumable.File) (resumable.Quota, error) { return b.link.Quota() }

func (b inbox) Save(ctx context.Context, file resumable.File, data io.Reader) error {
	if file.IsDirectory {
		return b.link.AddDirectories(ctx, uploadNames(file.Path))
	}
	return b.link.Add(ctx, additionOf(file), data)
}

// DirectoryOf leaves an upload to its path. That starts at the link's directory, wherever it is now.
func (b inbox) DirectoryOf(context.Context, resumable.File) string { return "" }

func (b inbox) Explain(err error) *resumable.Refusal {
	failure := b.explain(err)
	return &resumable.Refusal{Status: failure.status, Message: failure.text}
}

func additionOf(file resumable.File) access.Addition {
	names := uploadNames(file.Path)
	last := len(names) - 1
	return access.Addition{
		Directories: names[:last], Name: names[last], Size: file.Size, ModTime: file.Modified, Key: file.Key,
	}
}

func uploadNames(path id.Path) (names []string) {
	for given := range strings.SplitSeq(string(path), "/") {
		names = append(names, uploadName(given))
	}
	return names
}

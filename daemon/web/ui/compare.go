package ui

import (
	"context"
	"fmt"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"github.com/lockstep-sync/lockstep/internal/textdiff"
)

const (
	maxCompareBytes = 1 << 20
	maxCompareLines = 3000
	// maxSideLines limits the memory for a diff, which takes far more for a short line than its bytes.
	maxSideLines = 200_000
)

type compareRequest struct {
	Old *fileVersion `json:"old,omitempty" doc:"An absent side is empty."`
	New *fileVersion `json:"new,omitempty"`
}

type comparison struct {
	Kind  string     `json:"kind" enum:"text,binary,too_large" doc:"A side of more than 1 MiB is too large."`
	Lines []diffLine `json:"lines" nullable:"false" doc:"At most 3,000 lines: hunks with three lines of context, separated by gaps."`
	More  bool       `json:"more"`
}

type diffLine struct {
	Op   string `json:"op" enum:"equal,insert,delete,gap"`
	Old  int    `json:"old,omitempty" doc:"The line number on the old side, from 1."`
	New  int    `json:"new,omitempty" doc:"The line number on the new side, from 1."`
	Text string `json:"text"`
}

func (h filesAPI) compare(ctx context.Context, r compareRequest) (comparison, error) {
	var sides [2]string
	for i, v := range []*fileVersion{r.Old, r.New} {
		if v == nil {
			continue
		}
		file, err := h.open(ctx, *v)
		if err != nil {
			return comparison{}, err
		}
		if file.size > maxCompareBytes {
			return comparison{Kind: "too_large", Lines: []diffLine{}}, nil
		}
		content, err := h.readAll(ctx, file)
		if err != nil {
			return comparison{}, err
		}
		sides[i] = string(content)
	}
	return diff(sides[0], sides[1])
}

func diff(before, after string) (comparison, error) {
	if !textdiff.IsText([]byte(before)) || !textdiff.IsText([]byte(after)) {
		return comparison{Kind: "binary", Lines: []diffLine{}}, nil
	}
	if max(strings.Count(before, "\n"), strings.Count(after, "\n")) > maxSideLines {
		return comparison{Kind: "too_large", Lines: []diffLine{}}, nil
	}
	unified, err := udiff.ToUnifiedDiff("", "", before, udiff.Lines(before, after), udiff.DefaultContextLines)
	if err != nil {
		return comparison{}, fmt.Errorf("compare versions: %w", err)
	}
	lines := []diffLine{}
	oldLine, newLine := 1, 1
	for i, hunk := range unified.Hunks {
		if i > 0 {
			lines = append(lines, diffLine{Op: "gap"})
		}
		newLine += hunk.FromLine - oldLine
		oldLine = hunk.FromLine
		for _, l := range hunk.Lines {
			if len(lines) >= maxCompareLines {
				return comparison{Kind: "text", Lines: lines[:maxCompareLines], More: true}, nil
			}
			line := diffLine{Op: l.Kind.String(), Text: strings.TrimSuffix(strings.TrimSuffix(l.Content, "\n"), "\r")}
			if l.Kind != udiff.Insert {
				line.Old = oldLine
				oldLine++
			}
			if l.Kind != udiff.Delete {
				line.New = newLine
				newLine++
			}
			lines = append(lines, line)
		}
	}
	return comparison{Kind: "text", Lines: lines}, nil
}

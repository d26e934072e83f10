package peers

import (
	"strings"
	"unicode"
)

const (
	// SampleSize is the number of paths that a heartbeat can list for one folder.
	SampleSize = 5
	// maxSampledFolders limits the folders in a heartbeat that carry text. The others have only counts.
	maxSampledFolders = 16
	// maxText limits a path or message in bytes.
	maxText = 240
	// maxCount limits a count of paths, so that sums cannot overflow.
	maxCount = 1 << 28
)

// Problems is what a node tells the users of other nodes about a folder. In a received heartbeat,
// all text has passed through DisplayText and no count is negative.
type Problems struct {
	// Error is why the folder halted.
	Error string `json:"error,omitempty"`
	// Blocked counts the paths that cannot be sent or received. It excludes the NeverSynced
	// paths, which are special files and mount points.
	Blocked     int `json:"blocked,omitempty"`
	NeverSynced int `json:"never_synced,omitempty"`
	// LocalOnly counts the changes that are not committed, Held the deletions that await approval
	// and Skipped the remote changes that a send-only node has not applied.
	LocalOnly int `json:"local_only,omitempty"`
	Held      int `json:"held,omitempty"`
	Skipped   int `json:"skipped,omitempty"`
	// Sample lists the first blocked, never synced and local-only paths. Unused elements are zero.
	Sample [SampleSize]PathProblem `json:"sample,omitzero"`
}

// PathProblem is a path with the reason why it is not synced. Both are for display only.
type PathProblem struct {
	Path   string `json:"path,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// limitProblems bounds and sanitizes the problems of folders in place.
func limitProblems(folders []FolderState) {
	sampled := 0
	for i := range folders {
		p := &folders[i].Problems
		for _, n := range []*int{&p.Blocked, &p.NeverSynced, &p.LocalOnly, &p.Held, &p.Skipped} {
			*n = min(max(*n, 0), maxCount)
		}
		if p.Error == "" && p.Sample == [SampleSize]PathProblem{} {
			continue
		}
		sampled++
		if sampled > maxSampledFolders {
			p.Error = ""
			p.Sample = [SampleSize]PathProblem{}
			continue
		}
		p.Error = DisplayText(p.Error)
		for j, x := range p.Sample {
			p.Sample[j] = x.forDisplay()
		}
	}
	// The paths that wait for a leader get what room is left.
	for i := range folders {
		sample := &folders[i].Saves.WaitingSample
		if *sample == [SampleSize]PathProblem{} {
			continue
		}
		sampled++
		if sampled > maxSampledFolders {
			*sample = [SampleSize]PathProblem{}
			continue
		}
		for j, x := range sample {
			sample[j] = x.forDisplay()
		}
	}
}

func (x PathProblem) forDisplay() PathProblem {
	return PathProblem{DisplayText(x.Path), DisplayText(x.Reason)}
}

// DisplayText replaces unprintable characters and invalid UTF-8 in s, and shortens it to at most
// 240 bytes. It omits the middle, because the end of a path or an error matters most. Applying it
// twice has no further effect.
func DisplayText(s string) string {
	s = strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return unicode.ReplacementChar
		}
		return r
	}, s)
	if len(s) <= maxText {
		return s
	}
	const half = (maxText - len("…")) / 2
	return strings.ToValidUTF8(s[:half]+"…"+s[len(s)-half:], "")
}

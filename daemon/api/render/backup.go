package render

import (
	"time"

	"github.com/dustin/go-humanize"
)

// Unplugged describes a backup whose disk is absent. saved is when it was last written, or zero.
func Unplugged(writer string, saved, now time.Time) string {
	age := "it has no copy yet"
	if !saved.IsZero() {
		age = "its copy was last updated just now"
	}
	if !saved.IsZero() && now.Sub(saved) >= time.Minute {
		age = "its copy was last updated " + humanize.RelTime(saved, now, "ago", "")
	}
	return "the disk is unplugged, and " + age + "; it catches up when you plug it into " + writer
}

// newestCopy says how old the copy in a full backup is. saved is zero if its first upload has not finished.
func newestCopy(saved time.Time) string {
	if saved.IsZero() {
		return "it has no complete copy yet"
	}
	return "its newest complete copy is from " + saved.Local().Format("Monday, 2006-01-02 15:04")
}

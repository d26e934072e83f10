package spelling

import (
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/lockstep-sync/lockstep/internal/id"
)

// maxDirectory, in bytes, leaves room for a suffix within the limit of common file systems.
const maxDirectory = 180

// Base returns what people call the directory at root, which must be a clean path. That is its last element, except
// for the top of a drive or of a network share on Windows, which has none.
func Base(root string) string {
	volume := filepath.VolumeName(root)
	isTop := volume != "" && len(root) <= len(volume)+1
	if !isTop {
		return filepath.Base(root)
	}
	name := volume[strings.LastIndex(volume, `\`)+1:]
	if letter, isDrive := strings.CutSuffix(name, ":"); isDrive {
		return "Drive " + strings.ToUpper(letter)
	}
	return name
}

// FolderName returns the name of a new folder that people know as written.
func FolderName(written string) string {
	if strings.ContainsFunc(written, func(r rune) bool { return r > unicode.MaxASCII }) {
		return Plain(written, "folder")
	}
	return FormerFolderName(written)
}

// FormerFolderName is the FolderName of release 0.3.1. It drops all letters outside ASCII, so
// "写真" and "音楽" both become "folder".
func FormerFolderName(written string) string { return id.MakeName(written, "folder") }

// StandsFor reports whether a directory called written would have made a folder of that name, in any release.
// A former name does not count if it has kept nothing of written.
func StandsFor(written, name string) bool {
	return FolderName(written) == name || id.MakeName(written, "") == name
}

// Same reports whether a and b differ at most in case and in how their accents are encoded.
func Same(a, b string) bool { return strings.EqualFold(norm.NFC.String(a), norm.NFC.String(b)) }

// Title returns the first candidate that is another way to write a folder's name, or "" if there is none.
// So a title cannot be the name of a different folder.
func Title(name string, candidates ...string) string {
	for _, written := range candidates {
		spellsName := FolderName(written) == name || FormerFolderName(written) == name || PersonName(written) == name
		if spellsName && written != name && IsDirectory(written) && !posesAsCommand(written) {
			return written
		}
	}
	return ""
}

// posesAsCommand reports whether written could pass for advice, which messages put between backticks.
func posesAsCommand(written string) bool { return strings.Contains(written, "`") }

// IsDirectory reports whether s is one visible path element, which is safe to print and cannot pass for an option.
func IsDirectory(s string) bool {
	if s == "" || len(s) > maxDirectory || !utf8.ValidString(s) {
		return false
	}
	if s != strings.TrimSpace(s) || s != strings.Trim(s, ".") || s[0] == '-' {
		return false
	}
	// On Windows, a tilde can reach a hidden directory by its short name, as in SSH~1.
	return !strings.ContainsAny(s, `/\:*?"<>|~`) && !strings.ContainsFunc(s, isInvisible)
}

func isInvisible(r rune) bool {
	return !unicode.IsGraphic(r) || unicode.Is(unicode.Other_Default_Ignorable_Code_Point, r)
}

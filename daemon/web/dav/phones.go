package dav

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/web/resumable"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/thumbnail"
)

// This file has what only Nextcloud's apps for Android and iOS need.

// imageHeaderBytes is how much of an image is searched for its dimensions.
const imageHeaderBytes = 1 << 20

func isAndroid(r *http.Request) bool { return strings.Contains(r.UserAgent(), "(Android)") }

func isIOS(r *http.Request) bool { return strings.Contains(r.UserAgent(), "-iOS/") }

// IsTestForFile reports whether a request is the one with which Android's app asks if a file exists, before it uploads
// that. Up to version 34, the app takes a refused password for a yes. It can then skip the upload and delete its own copy.
func IsTestForFile(r *http.Request) bool {
	if r.Method != http.MethodHead || !IsForApps(r.URL.Path) || strings.HasSuffix(r.URL.Path, "/") {
		return false
	}
	root := rootPattern.FindString(r.URL.Path)
	isBelowRoot := root != "" && root != r.URL.Path
	// Other clients may send their password only once they are asked for it.
	needsNoChallenge := isAndroid(r) || r.Header.Get("Authorization") != ""
	return isBelowRoot && needsNoChallenge
}

// androidChunkBytes is the size of the chunks of Android's app. On Wi-Fi they are four times as large.
const androidChunkBytes = 10_240_000

var errLengthUnknown = &refusal{
	http.StatusBadRequest, "The app may have left out the last byte of this file, so it was not saved. Upload it in the browser.",
}

// mayLackLastByte reports whether chunks that add up to size bytes could be a file that is one byte longer. Android's app
// leaves out a last chunk of one byte, and not all of its versions say how long the file is.
func mayLackLastByte(r *http.Request, chunks []resumable.Chunk, size int64) bool {
	hasLength := func(chunk resumable.Chunk) bool { return chunk.FileSize != nil }
	return isAndroid(r) && size%androidChunkBytes == 0 && !slices.ContainsFunc(chunks, hasLength)
}

// idOf returns the value of oc:id and OC-FileId. The iOS app reads a new file's number from it, which it needs for
// previews and Live Photos. Other apps must not get that form, because they know their files by the plain one.
func (d *describer) idOf(path id.Path, e api.DriveEntry) string {
	identity := d.files.Identify(path, e)
	if isIOS(d.r) {
		return fmt.Sprintf("%08doc%s", identity.Number, identity.ID)
	}
	return identity.ID
}

// creationTime returns the one that an app has sent with a file. Android's app takes a file for its own upload only if
// that is right. If none is stored, the modification time is the best guess, because a photo is written only once.
func (d *describer) creationTime(path id.Path, e api.DriveEntry) (string, error) {
	if e.Kind != api.DriveFile {
		return "", errNoProperty
	}
	created := d.files.Properties(path, e).Created
	if created == 0 {
		created = e.ModTime.Unix()
	}
	return onlyIf(created > 0, strconv.FormatInt(created, 10))
}

// livePhoto returns the number of the other half of a Live Photo, as long as that exists. The iOS app hides a video
// that has one.
func (d *describer) livePhoto(path id.Path, e api.DriveEntry) (string, error) {
	other := d.files.Properties(path, e).LivePhoto
	if other == 0 {
		return "", errNoProperty
	}
	_, err := d.files.Find(other)
	return onlyIf(err == nil, strconv.FormatInt(other, 10))
}

// dimensions reads those of an image, which some versions of Android's app also compare to recognize their upload. They
// ask about that one file, so a listing of a directory need not read any.
func (d *describer) dimensions(path id.Path) (string, error) {
	if !isAndroid(d.r) || path != d.requested || thumbnail.ImageType(path.Base()) == "" {
		return "", errNoProperty
	}
	content, _, err := d.files.Open(d.r.Context(), path)
	if err != nil {
		return "", errNoProperty
	}
	defer content.Close()
	header, _ := io.ReadAll(io.LimitReader(content, imageHeaderBytes)) // An image that cannot be read has no dimensions.
	width, height, ok := thumbnail.Dimensions(header)
	return onlyIf(ok, fmt.Sprintf("<width>%d</width><height>%d</height>", width, height))
}

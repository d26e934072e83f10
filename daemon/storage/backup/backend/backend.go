// Package backend stores named objects in an S3 bucket, in a directory or on an SFTP server. Package repository
// keeps a backup's encrypted data in such a store. This package knows nothing about the objects' content, and
// trusts nothing that a server sends.
package backend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"
)

// Backend is a store of objects. A name has the form "NAME" or "DIR/NAME". The methods are safe for
// concurrent use. A store that is not there causes an error, and never looks empty.
type Backend interface {
	// Create prepares an empty store, which no other method does. It returns ErrExists if the place is in use.
	Create(ctx context.Context) error
	// Put creates or replaces an object, atomically and durably. If ctx ends, Put may return while data is still
	// being read, so the caller must not modify data then. Put returns ErrFull if there is no room. Get, List,
	// Delete and Clean work even in a full store.
	Put(ctx context.Context, name string, data []byte) error
	// Get reads length bytes at offset, or the whole object if both are 0. It returns ErrAbsent if there is
	// no such object, and ErrCorrupt if it is too short.
	Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error)
	// List returns the sizes of the objects in dir, which ends in a slash, by their full names.
	List(ctx context.Context, dir string) (map[string]int64, error)
	// Delete deletes an object, if it exists.
	Delete(ctx context.Context, name string) error
	// Clean deletes what uploads have left behind when they were cut off.
	Clean(ctx context.Context) error
	// Close releases connections. No other calls may be in progress.
	Close()
}

// Errors that the functions of this package wrap.
var (
	ErrUnreachable = errors.New("the server is unreachable")
	ErrCorrupt     = errors.New("the object is missing or corrupt")
	ErrAbsent      = fmt.Errorf("%w: it does not exist", ErrCorrupt)
	// ErrUnreadable is a read error of the disk. It may affect only a part of the requested range, and it may be
	// temporary, as with a loose cable.
	ErrUnreadable = fmt.Errorf("%w: the disk cannot read it", ErrCorrupt)
	ErrExists     = errors.New("the location is in use")
	// ErrFull means that space or a quota has run out.
	ErrFull = errors.New("the backup is full")

	ErrDenied   = errors.New("the S3 server denied access")
	ErrProfile  = errors.New("cannot load the AWS profile")
	ErrNoBucket = errors.New("the bucket does not exist")

	// ErrUnplugged means that the store is missing from a local directory, and ErrNoDirectory that it is missing
	// from an SFTP server. The error also wraps ErrOtherStore if a store with another Options.ID is there instead.
	ErrUnplugged   = errors.New("the backup's disk is not there")
	ErrNoDirectory = errors.New("the backup's directory is not on the server")
	ErrOtherStore  = errors.New("the data in its place has another recovery key")

	ErrLogin       = errors.New("the SSH login failed")
	ErrHostUnknown = errors.New("the server's host key is not known")
	ErrHostChanged = errors.New("the server's host key has changed or is revoked")
	// ErrStalled accompanies ErrUnreachable if an SFTP operation got stuck. Other operations may still work.
	ErrStalled = errors.New("it has stopped making progress")

	errNotStored = errors.New("the backup did not keep what was written")
	errTruncated = fmt.Errorf("%w: it is truncated", ErrCorrupt)
)

const (
	dialTimeout  = 10 * time.Second
	stallTimeout = time.Minute // for a connection that transfers nothing
)

// Kind is a kind of backend.
type Kind int

// The kinds of backends.
const (
	Unknown Kind = iota
	S3
	Directory
	SFTP
)

// KindOf returns the kind of backend that a Location.URL names.
func KindOf(url string) Kind {
	switch {
	case strings.HasPrefix(url, "s3://"):
		return S3
	case strings.HasPrefix(url, "sftp://"):
		return SFTP
	case filepath.IsAbs(url):
		return Directory
	}
	return Unknown
}

// Location identifies a store. It contains no secrets.
type Location struct {
	// URL is an absolute path, sftp://USER@HOST[:PORT]/PATH or s3://BUCKET[/PREFIX]. The other fields are for S3.
	URL string `json:"url"`
	// Endpoint is the server's http or https URL. It defaults to $AWS_ENDPOINT_URL_S3,
	// $AWS_ENDPOINT_URL and Amazon S3, in that order.
	Endpoint string `json:"endpoint,omitempty"`
	// Region defaults to the one that the server reports for the bucket.
	Region string `json:"region,omitempty"`
	// Profile, if set, selects credentials from the shared AWS files and from no other source.
	Profile string `json:"profile,omitempty"`
}

// Validate checks the syntax of the URL and the endpoint.
func (l Location) Validate() (err error) {
	switch KindOf(l.URL) {
	case S3:
		_, _, _, err = l.split()
	case SFTP:
		_, err = parseSFTP(l.URL)
	case Unknown:
		err = fmt.Errorf("invalid location %q: use the full path of a directory, "+
			"sftp://USER@HOST/PATH or s3://BUCKET/PREFIX", l.URL)
	}
	return err
}

// Options configures a Backend.
type Options struct {
	Location    Location
	Credentials Credentials
	SSH         SSH
	// ID tells this store from those on other disks that appear at the same path. It has 16 hexadecimal digits.
	ID string
	// Throttle, if set, is called concurrently before n bytes are sent over the network, and may block.
	Throttle func(ctx context.Context, n int) error
	// StallTimeout, if set, is how long a server may be silent.
	StallTimeout time.Duration
}

// New returns the backend for o.Location, without accessing it. The caller must call Close.
func New(o Options) (Backend, error) {
	switch KindOf(o.Location.URL) {
	case S3:
		return newS3(o)
	case SFTP:
		return newSFTP(o)
	case Directory:
		return newDisk(filepath.ToSlash(o.Location.URL), o.ID), nil
	}
	return nil, o.Location.Validate()
}

// upload returns a reader of data that obeys o.Throttle.
func (o Options) upload(ctx context.Context, data []byte) io.ReadSeeker {
	if o.Throttle == nil {
		return bytes.NewReader(data)
	}
	return throttled{bytes.NewReader(data), func(n int) error { return o.Throttle(ctx, n) }}
}

type throttled struct {
	io.ReadSeeker
	wait func(n int) error
}

func (t throttled) Read(p []byte) (int, error) {
	n, err := t.ReadSeeker.Read(p)
	if err := t.wait(n); err != nil {
		return n, err
	}
	return n, err
}

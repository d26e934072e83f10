package home

import (
	"strings"

	"github.com/lockstep-sync/lockstep/daemon/api"
	"github.com/lockstep-sync/lockstep/daemon/storage/bucket"
	"github.com/lockstep-sync/lockstep/internal/id"
)

// Remote is a bucket that this node writes. It holds secrets, and must not leave the home.
type Remote struct {
	ID       id.Node `json:"id"` // random; identifies the bucket in keeper records
	Name     string  `json:"name"`
	URL      string  `json:"url"` // s3://BUCKET/PREFIX
	Endpoint string  `json:"endpoint,omitempty"`
	Region   string  `json:"region,omitempty"`
	Profile  string  `json:"profile,omitempty"`
	Key      string  `json:"recovery_key"`
	// Writer is a random token. The bucket accepts changes only from the node whose token it stores.
	Writer string `json:"writer"`

	// Without an access key, the daemon uses the standard AWS credential sources.
	AccessKey    string `json:"access_key,omitempty"`
	SecretKey    string `json:"secret_key,omitempty"`
	SessionToken string `json:"session_token,omitempty"`
}

// NewRemote returns the remote that r describes, with its URL and key normalized. It has no ID or Writer yet.
func NewRemote(r api.RemoteAddRequest) Remote {
	return Remote{
		Name: r.Name, URL: strings.TrimRight(r.URL, "/"), Endpoint: r.Endpoint, Region: r.Region, Profile: r.Profile,
		Key: strings.ToUpper(strings.TrimSpace(r.Key)), AccessKey: r.AccessKey, SecretKey: r.SecretKey, SessionToken: r.SessionToken,
	}
}

// Access returns the options that locate and unlock the bucket.
func (r Remote) Access() bucket.Options {
	return bucket.Options{
		Location:    bucket.Location{URL: r.URL, Endpoint: r.Endpoint, Region: r.Region, Profile: r.Profile},
		Credentials: bucket.Credentials{AccessKey: r.AccessKey, SecretKey: r.SecretKey, SessionToken: r.SessionToken},
		Key:         r.Key, Writer: r.Writer,
	}
}

// SupersessionNote is the local note that says whether a recovery from a bucket has superseded the cluster.
const SupersessionNote = "supersession"

// RemotesFile is remotes.json, which lists the buckets that this node writes.
func (h Dir) RemotesFile() string { return h.Path("remotes.json") }

// RemotesDir holds the local indexes of the buckets, which are caches.
func (h Dir) RemotesDir() string { return h.Path("remotes") }

// LoadRemotes reads RemotesFile. A missing file is an empty list.
func (h Dir) LoadRemotes() (remotes []Remote, err error) {
	err = ReadJSON(h.RemotesFile(), &remotes)
	return remotes, err
}

// SaveRemotes atomically replaces RemotesFile with a file that only the user can read.
func (h Dir) SaveRemotes(remotes []Remote) error { return WriteJSON(h.RemotesFile(), remotes) }

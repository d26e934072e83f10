package bucket

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"strings"
	"time"

	"filippo.io/age"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/lockstep-sync/lockstep/internal/failpoint"
)

// Errors that the functions of this package wrap.
var (
	ErrWrongKey     = errors.New("wrong recovery key")
	ErrUnreachable  = errors.New("the S3 server is unreachable")
	ErrDenied       = errors.New("the S3 server denied access")
	ErrProfile      = errors.New("cannot load the AWS profile")
	ErrCorrupt      = errors.New("the object is missing or corrupt")
	ErrNoBucket     = errors.New("the bucket does not exist")
	ErrNotFound     = errors.New("there is no Lockstep data at this prefix")
	ErrExists       = errors.New("the prefix is not empty")
	ErrNotOwner     = errors.New("another machine has taken over this bucket")
	ErrOtherCluster = errors.New("the bucket belongs to another cluster")
	ErrAhead        = errors.New("the bucket has history that this cluster lacks")

	errAbsent = fmt.Errorf("%w: it does not exist", ErrCorrupt)
)

const (
	attempts     = 3           // per request
	stallTimeout = time.Minute // for a connection that transfers nothing
	maxObject    = 256 << 20   // limits what a server can make this process allocate
)

// Location identifies a repository. It contains no secrets.
type Location struct {
	// URL has the form s3://BUCKET/PREFIX. The prefix may be empty.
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
func (l Location) Validate() error {
	_, _, _, err := l.split()
	return err
}

// split returns the parts of l. The prefix is empty or ends in a slash.
func (l Location) split() (endpoint *url.URL, bucket, prefix string, err error) {
	rest, ok := strings.CutPrefix(l.URL, "s3://")
	bucket, prefix, _ = strings.Cut(rest, "/")
	if !ok || s3utils.CheckValidBucketName(bucket) != nil {
		return nil, "", "", fmt.Errorf("invalid bucket URL %q: use the form s3://BUCKET/PREFIX", l.URL)
	}
	if prefix = path.Clean("/" + prefix)[1:]; prefix != "" {
		prefix += "/"
	}
	u, err := url.Parse(cmp.Or(l.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com"))
	if err != nil || !isEndpoint(u) {
		return nil, "", "", errors.New("invalid endpoint: use the form https://HOST[:PORT] or http://HOST[:PORT]")
	}
	return u, bucket, prefix, nil
}

// isEndpoint reports whether u names an HTTP server and nothing within it.
func isEndpoint(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Host != "" && u.User == nil && len(u.Path) <= 1
}

// Credentials are fixed S3 keys. The zero value selects the standard AWS sources: the environment,
// the shared files and the machine's IAM role, in that order.
type Credentials struct {
	AccessKey    string `json:"access_key,omitempty"`
	SecretKey    string `json:"secret_key,omitempty"`
	SessionToken string `json:"session_token,omitempty"`
}

func (c Credentials) source(profile string) (*credentials.Credentials, error) {
	switch {
	case c.AccessKey != "":
		return credentials.NewStaticV4(c.AccessKey, c.SecretKey, c.SessionToken), nil
	case profile != "":
		source := credentials.NewFileAWSCredentials("", profile)
		if _, err := source.GetWithContext(nil); err != nil {
			return nil, fmt.Errorf("%w %q: %w", ErrProfile, profile, err)
		}
		return source, nil
	}
	return credentials.NewChainCredentials([]credentials.Provider{
		&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}, &credentials.IAM{Client: &http.Client{Timeout: 3 * time.Second}},
	}), nil
}

// NewKey returns a new recovery key, which is an age identity.
func NewKey() (string, error) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return "", err
	}
	return key.String(), nil
}

// client accesses the objects under a prefix. It is safe for concurrent use.
type client struct {
	s3             *minio.Core
	transport      *http.Transport
	bucket, prefix string
	key            *age.X25519Identity
	writer         string
	accept         func(context.Context, Heads) error
	acceptOwner    func(context.Context, Owner) error // Options.CheckOwner
	throttle       func(context.Context, int) error
}

func newClient(o Options) (*client, error) {
	endpoint, bucket, prefix, err := o.Location.split()
	if err != nil {
		return nil, err
	}
	c := &client{bucket: bucket, prefix: prefix, writer: o.Writer, accept: o.CheckHeads, acceptOwner: o.CheckOwner, throttle: o.Throttle}
	if c.key, err = age.ParseX25519Identity(strings.ToUpper(strings.TrimSpace(o.Key))); err != nil {
		return nil, fmt.Errorf("%w: it is mistyped or incomplete (a key has 74 characters and starts with AGE-SECRET-KEY-1)", ErrWrongKey)
	}
	secure := endpoint.Scheme == "https"
	if c.transport, err = minio.DefaultTransport(secure); err != nil {
		return nil, err
	}
	c.transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return stallConn{conn, cmp.Or(o.stallTimeout, stallTimeout)}, nil
	}
	source, err := o.Credentials.source(o.Location.Profile)
	if err != nil {
		return nil, err
	}
	c.s3, err = minio.NewCore(endpoint.Host, &minio.Options{
		Creds: source, Secure: secure, Transport: c.transport, Region: o.Location.Region, MaxRetries: attempts,
	})
	if err != nil {
		return nil, fmt.Errorf("create a client for %q: %w", endpoint.Host, err)
	}
	return c, nil
}

func (c *client) close() { c.transport.CloseIdleConnections() }

// Versioned reports whether the server says that it keeps deleted objects. It returns false on any error.
func Versioned(ctx context.Context, o Options) bool {
	c, err := newClient(o)
	if err != nil {
		return false
	}
	defer c.close()
	versioning, err := c.s3.GetBucketVersioning(ctx, c.bucket)
	return err == nil && versioning.Enabled()
}

// stallConn fails when nothing is transferred in either direction. Unlike a time limit per request,
// this works on links of any speed.
type stallConn struct {
	net.Conn
	timeout time.Duration
}

func (c stallConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Read(p)
}

func (c stallConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout))
	return c.Conn.Write(p)
}

// classify converts the error of a request into one of this package's errors.
func classify(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	switch res := minio.ToErrorResponse(err); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case res.Code == "NoSuchBucket":
		return ErrNoBucket
	case res.Code == "NoSuchKey":
		return errAbsent
	case res.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	case res.StatusCode == http.StatusUnauthorized, res.StatusCode == http.StatusForbidden, res.Code == "ExpiredToken":
		return fmt.Errorf("%w: %w", ErrDenied, err)
	case res.StatusCode == 0, res.StatusCode >= http.StatusInternalServerError:
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	return fmt.Errorf("the S3 server rejected a request: %w", err)
}

// put uploads ciphertext. The checksum makes the server reject an upload that was damaged in transit.
func (c *client) put(ctx context.Context, name string, data []byte) error {
	var body io.ReadSeeker = bytes.NewReader(data)
	if c.throttle != nil {
		body = throttled{body, func(n int) error { return c.throttle(ctx, n) }}
	}
	sum := md5.Sum(data)
	_, err := c.s3.PutObject(ctx, c.bucket, c.prefix+name, body, int64(len(data)), base64.StdEncoding.EncodeToString(sum[:]), "",
		minio.PutObjectOptions{DisableContentSha256: true})
	return classify(ctx, err)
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

// remove deletes an object, provided that this node is still the writer.
func (c *client) remove(ctx context.Context, name string) error {
	if err := errors.Join(failpoint.Hit("bucket/remove"), c.checkOwner(ctx)); err != nil {
		return err
	}
	if err := c.s3.RemoveObject(ctx, c.bucket, c.prefix+name, minio.RemoveObjectOptions{}); err != nil {
		return fmt.Errorf("delete %q: %w", name, classify(ctx, err))
	}
	return nil
}

// list returns the sizes of the entries directly within dir, by their names within the repository.
func (c *client) list(ctx context.Context, dir string) (map[string]int64, error) {
	sizes := make(map[string]int64)
	for o := range c.s3.ListObjectsIter(ctx, c.bucket, minio.ListObjectsOptions{Prefix: c.prefix + dir}) {
		if o.Err != nil {
			return nil, classify(ctx, o.Err)
		}
		if name := strings.TrimPrefix(o.Key, c.prefix); name != dir {
			sizes[name] = o.Size
		}
	}
	return sizes, context.Cause(ctx) // a canceled listing ends without an error
}

// rangeReader reads an object with range requests. Consecutive reads below end share one request.
// It is not safe for concurrent use.
type rangeReader struct {
	ctx    context.Context
	client *client
	name   string
	end    int64
	// err is the first failure of a request. It tells network errors from decryption errors.
	err error

	body       io.ReadCloser // the bytes from pos to limit
	pos, limit int64
}

func (r *rangeReader) ReadAt(p []byte, off int64) (int, error) {
	for attempt := 1; r.err == nil; attempt++ {
		if end := off + int64(len(p)); r.body == nil || off != r.pos || end > r.limit {
			if r.err = r.request(off, max(end, r.end)); r.err != nil {
				break
			}
		}
		n, err := io.ReadFull(r.body, p)
		r.pos += int64(n)
		if err == nil {
			return n, nil
		}
		r.close()
		if attempt == attempts {
			r.err = classify(r.ctx, err)
		}
	}
	return 0, r.err
}

func (r *rangeReader) request(from, to int64) error {
	r.close()
	var o minio.GetObjectOptions
	if err := o.SetRange(from, to-1); err != nil {
		return err
	}
	body, info, _, err := r.client.s3.GetObject(r.ctx, r.client.bucket, r.client.prefix+r.name, o)
	if err != nil {
		return classify(r.ctx, err)
	}
	r.body = body
	r.pos = from
	r.limit = to
	switch {
	case info.Size > to-from:
		return errors.New("the S3 server does not support range requests")
	case info.Size >= 0 && info.Size < to-from:
		return fmt.Errorf("%w: it is truncated", ErrCorrupt)
	}
	return nil
}

func (r *rangeReader) close() {
	if r.body == nil {
		return
	}
	if r.limit-r.pos <= 2*ageChunk { // keep the connection
		_, _ = io.CopyN(io.Discard, r.body, r.limit-r.pos)
	}
	_ = r.body.Close()
	r.body = nil
}

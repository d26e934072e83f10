package backend

import (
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

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const attempts = 3 // per request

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

// s3Store is a Backend under a prefix of an S3 bucket.
type s3Store struct {
	s3             *minio.Core
	transport      *http.Transport
	bucket, prefix string
	opts           Options
}

func newS3(o Options) (Backend, error) {
	endpoint, bucket, prefix, err := o.Location.split()
	if err != nil {
		return nil, err
	}
	c := &s3Store{bucket: bucket, prefix: prefix, opts: o}
	secure := endpoint.Scheme == "https"
	if c.transport, err = minio.DefaultTransport(secure); err != nil {
		return nil, err
	}
	c.transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return stallConn{conn, cmp.Or(o.StallTimeout, stallTimeout)}, nil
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

func (c *s3Store) Close() { c.transport.CloseIdleConnections() }

// Versioned reports whether b's server says that it keeps deleted objects. It returns false on any error.
func Versioned(ctx context.Context, b Backend) bool {
	c, ok := b.(*s3Store)
	if !ok {
		return false
	}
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
		return ErrAbsent
	case res.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	case res.StatusCode == http.StatusUnauthorized, res.StatusCode == http.StatusForbidden, res.Code == "ExpiredToken":
		return fmt.Errorf("%w: %w", ErrDenied, err)
	case res.StatusCode == 0, res.StatusCode >= http.StatusInternalServerError:
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	return fmt.Errorf("the S3 server rejected a request: %w", err)
}

// Create also creates the bucket if necessary.
func (c *s3Store) Create(ctx context.Context) (err error) {
	for x := range c.s3.ListObjectsIter(ctx, c.bucket, minio.ListObjectsOptions{Prefix: c.prefix, Recursive: true}) {
		if err = classify(ctx, x.Err); err != nil {
			break
		}
		if !strings.HasSuffix(x.Key, "/") { // Keys that end in a slash are empty "directories" from web consoles.
			return ErrExists
		}
	}
	if errors.Is(err, ErrNoBucket) {
		options := minio.MakeBucketOptions{Region: c.opts.Location.Region}
		if err = classify(ctx, c.s3.MakeBucket(ctx, c.bucket, options)); err != nil {
			return fmt.Errorf("%w and cannot be created: %w", ErrNoBucket, err)
		}
	}
	if err != nil {
		return fmt.Errorf("list bucket %q: %w", c.bucket, err)
	}
	return context.Cause(ctx)
}

// Put sends a checksum, which makes the server reject an upload that was damaged in transit.
func (c *s3Store) Put(ctx context.Context, name string, data []byte) error {
	sum := md5.Sum(data)
	_, err := c.s3.PutObject(ctx, c.bucket, c.prefix+name, c.opts.upload(ctx, data), int64(len(data)),
		base64.StdEncoding.EncodeToString(sum[:]), "", minio.PutObjectOptions{DisableContentSha256: true})
	if meansFull(minio.ToErrorResponse(err)) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return classify(ctx, err)
}

// meansFull reports whether a server has refused an upload for lack of space. Amazon S3 is never full, so each
// of the other servers has its own way to say that.
func meansFull(res minio.ErrorResponse) bool {
	switch {
	case res.StatusCode == http.StatusInsufficientStorage:
		return true
	case strings.HasSuffix(res.Code, "QuotaExceeded"): // Ceph and MinIO
		return true
	}
	return strings.Contains(strings.ToLower(res.Message), "storage cap exceeded") // Backblaze B2
}

func (c *s3Store) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	var o minio.GetObjectOptions
	if length > 0 {
		if err := o.SetRange(offset, offset+length-1); err != nil {
			return nil, err
		}
	}
	body, info, _, err := c.s3.GetObject(ctx, c.bucket, c.prefix+name, o)
	if err != nil {
		return nil, classify(ctx, err)
	}
	if length == 0 || info.Size < 0 || info.Size == length {
		return body, nil
	}
	_ = body.Close()
	if info.Size > length {
		return nil, errors.New("the S3 server does not support range requests")
	}
	return nil, errTruncated
}

func (c *s3Store) Delete(ctx context.Context, name string) error {
	return classify(ctx, c.s3.RemoveObject(ctx, c.bucket, c.prefix+name, minio.RemoveObjectOptions{}))
}

// Clean has nothing to do, because every upload is a single request.
func (c *s3Store) Clean(context.Context) error { return nil }

func (c *s3Store) List(ctx context.Context, dir string) (map[string]int64, error) {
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

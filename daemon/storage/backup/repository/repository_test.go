package repository

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/lockstep-sync/lockstep/chunks"
	"github.com/lockstep-sync/lockstep/chunks/pack"
	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
	"github.com/lockstep-sync/lockstep/internal/failpoint"
	"github.com/lockstep-sync/lockstep/internal/id"
	"github.com/lockstep-sync/lockstep/internal/kv"
	"github.com/lockstep-sync/lockstep/internal/test/s3test"
)

// fixture is an open repository with a prefix of its own.
type fixture struct {
	*testing.T
	ctx    context.Context
	server *s3test.Server
	opts   Options
	r      *Repository
	now    time.Time // the writer's clock
}

// The cases share a server. They are sequential because failpoints are global.
func TestRepository(t *testing.T) {
	server := s3test.New(t)
	for name, test := range map[string]func(*fixture){
		"round trip": testRoundTrip, "access": testAccess, "takeover": testTakeover, "failed upload": testFailedUpload,
		"damage": testDamage, "snapshots": testSnapshots, "collect": testCollect, "bad sector": testBadSector,
		"outdated writer": testOutdatedWriter, "failed deletion": testFailedDeletion, "checksum": testChecksum,
		"expiry": testExpiry, "used again": testUsedAgain, "clock behind": testClockBehind,
		"around bad sector": testCollectAroundBadSector, "unreadable table": testUnreadableTable,
		"unreadable manifest": testUnreadableManifest, "replaced metadata": testReplacedMetadata,
		"invented packs": testInventedPacks, "lost packs": testLostPacks, "returned pack": testReturnedPack,
		"new epoch": testNewEpoch, "used by other writer": testUsedByOtherWriter, "expire all": testExpireAll,
		"flood": testFlood, "recovered from old": testRecoveredFromOld, "name without time": testNameWithoutTime,
	} {
		t.Run(name, func(t *testing.T) {
			f := &fixture{T: t, ctx: t.Context(), server: server, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
			f.opts = Options{
				Location:    backend.Location{URL: server.URL(t.Name()), Endpoint: server.Endpoint},
				Credentials: backend.Credentials{AccessKey: server.AccessKey, SecretKey: server.SecretKey},
				Key:         f.newKey(), Writer: "first", Dir: t.TempDir(), Now: func() time.Time { return f.now },
			}
			f.must(Create(f.ctx, f.opts, Owner{ID: id.Node{1}, Writer: "first"}))
			f.reopen()
			defer failpoint.Reset()
			test(f)
			f.must(f.r.Close())
		})
	}
}

func (f *fixture) must(err error) { f.Helper(); f.is(err, nil) }

func (f *fixture) is(err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Fatalf("got error %v, want %v", err, want)
	}
}

func (f *fixture) newKey() string {
	key, err := NewKey()
	f.must(err)
	return key
}

func (f *fixture) reopen() {
	f.Helper()
	if f.r != nil {
		f.must(f.r.Close())
	}
	var err error
	f.r, err = Open(f.ctx, f.opts)
	f.must(err)
}

// rebuild reopens the repository without its index.
func (f *fixture) rebuild() { f.Helper(); f.opts.Dir = f.TempDir(); f.reopen() }

// blobs returns n random chunks of 100 kB.
func blobs(n int) (all [][]byte) {
	random := rand.NewChaCha8([32]byte{})
	for range n {
		b := make([]byte, 100_000)
		random.Read(b)
		all = append(all, b)
	}
	return all
}

func chunk(b []byte) Object { return Object{chunks.Chunk, id.Sum(b)} }

func (f *fixture) store(all ...[]byte) error {
	for _, b := range all {
		if err := f.r.Put(f.ctx, chunk(b), b, false); err != nil {
			return err
		}
	}
	return f.r.Flush(f.ctx)
}

// read checks that between least and most of the chunks are missing, and that the others are right.
func (f *fixture) read(all [][]byte, least, most int) {
	f.Helper()
	var want []Object
	for _, b := range all {
		want = append(want, chunk(b))
	}
	got := make([]bool, len(all))
	missing, err := f.r.Get(f.ctx, want, func(i int, b []byte) error { got[i] = bytes.Equal(b, all[i]); return nil })
	f.must(err)
	for i := range all {
		if got[i] == slices.Contains(missing, i) || len(missing) < least || len(missing) > most {
			f.Fatalf("read %v, missing %v; want %d to %d missing", got, missing, least, most)
		}
	}
}

// collect runs a collection without a delay.
func (f *fixture) collect(exhaustive bool, live ...[]byte) error {
	_, err := f.collectWith(CollectOptions{Cutoff: f.now, Exhaustive: exhaustive}, live...)
	return err
}

func (f *fixture) collectWith(o CollectOptions, live ...[]byte) (Collected, error) {
	return f.r.Collect(f.ctx, o, func(keep func(chunks.File) error) error {
		for _, b := range live {
			f.must(keep(chunks.File{Size: int64(len(b)), Content: id.Sum(b)}))
		}
		return nil
	})
}

// objects returns the bytes that the server has below dir, by key.
func (f *fixture) objects(dir string) map[string][]byte {
	all := make(map[string][]byte)
	for o := range f.server.Client.ListObjectsIter(f.ctx, s3test.Bucket, minio.ListObjectsOptions{Prefix: f.Name() + "/" + dir, Recursive: true}) {
		f.must(o.Err)
		if strings.HasSuffix(o.Key, "/") {
			continue
		}
		body, err := f.server.Client.GetObject(f.ctx, s3test.Bucket, o.Key, minio.GetObjectOptions{})
		f.must(err)
		all[o.Key], err = io.ReadAll(body)
		f.must(errors.Join(err, body.Close()))
	}
	return all
}

// overwrite replaces an object, or deletes it if b is nil.
func (f *fixture) overwrite(key string, b []byte) {
	if b == nil {
		f.must(f.server.Client.RemoveObject(f.ctx, s3test.Bucket, key, minio.RemoveObjectOptions{}))
		return
	}
	_, err := f.server.Client.PutObject(f.ctx, s3test.Bucket, key, bytes.NewReader(b), int64(len(b)), minio.PutObjectOptions{})
	f.must(err)
}

func flip(b []byte, i int) []byte {
	b = bytes.Clone(b)
	b[i] ^= 1
	return b
}

type table struct{ *kv.DB }

func (t table) Rows() kv.Reader { return t.DB }

func (f *fixture) table(values ...[]byte) table {
	db, err := kv.Open("", kv.Options{InMemory: true})
	f.must(err)
	f.Cleanup(func() { db.Close() })
	b := db.NewBatch()
	for i, v := range values {
		b.Set(fmt.Appendf(nil, "row %03d", i), v)
	}
	f.must(b.Commit(false))
	return table{db}
}

func (f *fixture) checkSnapshot(want [][]byte) Loaded {
	f.Helper()
	f.rebuild()
	db := f.table()
	loaded, err := f.r.LoadSnapshot(f.ctx, db.DB, time.Time{})
	f.must(err)
	for i, v := range append(slices.Clone(want), nil) {
		if got, _, _ := db.Get(fmt.Appendf(nil, "row %03d", i)); !bytes.Equal(got, v) {
			f.Fatalf("row %d differs", i)
		}
	}
	return loaded
}

func testRoundTrip(f *fixture) {
	all := append(blobs(200), []byte("a short secret"), bytes.Repeat([]byte("a long secret"), 1000))
	f.is(f.r.Put(f.ctx, chunk(all[0]), all[1], false), chunks.ErrCorrupt)
	f.must(f.store(all...))
	generation := f.r.Generation()
	if f.reopen(); f.r.Generation() != generation {
		f.Error("reopening changed the generation")
	}
	f.rebuild()
	f.must(f.store(all...))
	if report, err := f.r.Verify(f.ctx, true); err != nil || len(f.objects(packDir)) != 2 || len(report) > 0 {
		f.Errorf("Verify = %+v, %v; want two intact packs", report, err)
	}
	f.read(all, 0, 0)
	f.read([][]byte{all[90], all[3], all[3], []byte("absent"), all[5]}, 1, 1)

	f.must(f.r.Snapshot(f.ctx, f.table([]byte("secret row")), Info{Node: "secret-node"}))
	sum := id.Sum(all[0])
	for key, b := range f.objects("") {
		for _, plain := range [][]byte{[]byte("secret"), all[0][:16], sum[:], []byte(sum.String())} {
			if bytes.Contains(append(b, key...), plain) {
				f.Errorf("%s contains %q", key, plain)
			}
		}
	}
}

func testAccess(f *fixture) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	f.must(err)
	defer silent.Close()
	shared := filepath.Join(f.TempDir(), "credentials")
	f.must(os.WriteFile(shared, fmt.Appendf(nil, "[work]\naws_access_key_id=%s\naws_secret_access_key=%s\n", f.server.AccessKey, f.server.SecretKey), 0o600))
	f.Setenv("AWS_SHARED_CREDENTIALS_FILE", shared)
	for _, c := range []struct {
		want   error
		change func(*Options)
	}{
		{nil, func(o *Options) { o.Credentials, o.Location.Profile = backend.Credentials{}, "work" }},
		{ErrWrongKey, func(o *Options) { o.Key = f.newKey() }},
		{ErrWrongKey, func(o *Options) { o.Key = o.Key[:70] }},
		{backend.ErrDenied, func(o *Options) { o.Credentials.SecretKey = "wrong" }},
		{backend.ErrProfile, func(o *Options) { o.Credentials, o.Location.Profile = backend.Credentials{}, "mistyped" }},
		{ErrNotFound, func(o *Options) { o.Location.URL += "-other" }},
		{backend.ErrNoBucket, func(o *Options) { o.Location.URL = "s3://absent" }},
		{backend.ErrUnreachable, func(o *Options) {
			o.Location.Endpoint, o.stallTimeout = "http://"+silent.Addr().String(), 10*time.Millisecond
		}},
	} {
		o := f.opts
		o.Dir = f.TempDir()
		c.change(&o)
		r, err := Open(f.ctx, o)
		if f.is(err, c.want); err == nil {
			f.must(r.Close())
		}
	}
	f.is(Create(f.ctx, f.opts, Owner{}), backend.ErrExists)
	o := f.opts
	o.Location.URL = "s3://created"
	f.must(Create(f.ctx, o, Owner{}))
	f.must(f.server.Client.EnableVersioning(f.ctx, "created"))
	if !Versioned(f.ctx, o) || Versioned(f.ctx, f.opts) {
		f.Error("versioning was not detected correctly")
	}
}

func testTakeover(f *fixture) {
	all := blobs(2)
	f.must(f.store(all[0]))
	if owner, err := Claim(f.ctx, f.opts, Owner{Writer: "second"}); err != nil || owner.ID != f.r.Owner().ID {
		f.Fatalf("Claim = %+v, %v", owner, err)
	}
	before := f.objects("")
	_, err := Claim(f.ctx, f.opts, Owner{Cluster: id.Cluster{1}})
	f.is(err, ErrOtherCluster)
	f.is(f.collect(true), ErrNotOwner)
	f.is(f.r.Snapshot(f.ctx, f.table(), Info{}), ErrNotOwner)
	f.is(f.store(all[1]), ErrNotOwner)
	if !maps.EqualFunc(before, f.objects(""), bytes.Equal) {
		f.Error("the former writer changed the bucket")
	}
}

func testOutdatedWriter(f *fixture) {
	f.opts.CheckHeads = func(context.Context, Heads) error { return ErrAhead }
	f.reopen()
	f.must(f.r.Snapshot(f.ctx, f.table(), Info{})) // An empty backup accepts any history.
	f.is(f.r.Snapshot(f.ctx, f.table(), Info{}), ErrAhead)
	f.is(f.collect(true), ErrAhead)
	_, err := Claim(f.ctx, f.opts, Owner{})
	f.is(err, ErrAhead)
	all, err := f.r.client.catalog(f.ctx)
	f.must(err)
	_, err = Claim(f.ctx, f.opts, Owner{Skipped: all[0].objects})
	f.must(err)
	f.reopen()
}

func testFailedDeletion(f *fixture) {
	f.must(failpoint.Arm("bucket/remove=error"))
	for range 4 {
		f.must(f.r.Snapshot(f.ctx, f.table(), Info{}))
	}
	f.is(f.collect(false), failpoint.ErrInjected)
	failpoint.Reset()
	f.must(f.collect(false))
	if n := len(f.objects(snapshotDir)); n != 4 {
		f.Errorf("got %d objects, want two copies of two snapshots", n)
	}
}

func testChecksum(f *fixture) {
	data := blobs(1)[0]
	last := data[len(data)-1]
	f.opts.Throttle = func(context.Context, int) error { data[len(data)-1] = ^last; return nil }
	f.reopen()
	if f.r.client.store.Put(f.ctx, "damaged", data) == nil {
		f.Error("the server accepted data that changed during the upload")
	}
}

func testFailedUpload(f *fixture) {
	all := blobs(2)
	for i, resume := range []func(){func() { f.must(f.r.Flush(f.ctx)) }, f.reopen} {
		f.must(failpoint.Arm("bucket/uploaded=error"))
		f.is(f.store(all[i]), failpoint.ErrInjected)
		failpoint.Reset()
		resume()
		f.read(all[:i+1], 0, 0)
	}
}

// Each kind of damage is reported, costs no more than it must, and is repaired by storing again.
func testDamage(f *fixture) {
	all := blobs(10)
	var previous []byte
	for _, c := range []struct {
		name   string
		full   bool
		most   int
		damage func([]byte) []byte
	}{
		{"record", true, 2, func(b []byte) []byte { return flip(b, len(b)/2) }},
		{"swapped", true, 10, func([]byte) []byte { return previous }},
		{"header", true, 10, func(b []byte) []byte { return flip(b, 40) }},
		{"truncated", false, 10, func(b []byte) []byte { return b[:len(b)/2] }},
		{"emptied", false, 10, func(b []byte) []byte { return b[:0] }},
		{"deleted", false, 10, func([]byte) []byte { return nil }},
	} {
		f.Log(c.name)
		f.must(f.store(all...))
		for key, b := range f.objects(packDir) {
			f.overwrite(key, c.damage(b))
			previous = b
		}
		generation := f.r.Generation()
		if report, err := f.r.Verify(f.ctx, c.full); err != nil || len(report) != 1 || f.r.Generation() == generation {
			f.Fatalf("Verify = %+v, %v; want one corrupt object and a new generation", report, err)
		}
		f.read(all, 1, c.most)
		f.must(f.store(all...))
		f.must(f.collect(false, all...))
		f.rebuild()
		if report, err := f.r.Verify(f.ctx, true); err != nil || len(report) > 0 {
			f.Fatalf("Verify after the repair = %+v, %v", report, err)
		}
		f.read(all, 0, 0)
		f.must(f.collect(true))
	}

	// A fault that goes away must not cost the only copy.
	f.must(f.store(all...))
	for key, b := range f.objects(packDir) {
		f.overwrite(key, flip(b, 40))
		f.read(all, 10, 10)
		if ok, _ := f.r.Has(chunk(all[0])); ok {
			f.Error("a failed read was not recorded")
		}
		f.overwrite(key, b)
	}
	f.must(f.collect(true, all...))
	f.read(all, 0, 0)
}

func testSnapshots(f *fixture) {
	rows := blobs(22)
	for n := 20; n <= 22; n++ {
		before := f.r.Bytes()
		f.must(f.r.Snapshot(f.ctx, f.table(rows[:n]...), Info{}))
		if added := f.r.Bytes() - before; n > 20 && added > before/4 {
			f.Errorf("one more row added %d bytes to %d", added, before)
		}
	}
	f.must(failpoint.Arm("bucket/snapshot=error"))
	f.is(f.r.Snapshot(f.ctx, f.table(rows[1]), Info{}), failpoint.ErrInjected)
	f.must(f.collect(false))
	for key, b := range f.objects("") { // no single object is essential
		f.overwrite(key, flip(b, len(b)/2))
		if f.checkSnapshot(rows).Outdated {
			f.Errorf("without %s, the newest snapshot counts as outdated", key)
		}
		f.overwrite(key, b)
	}
	names := slices.Sorted(maps.Keys(f.objects(snapshotDir)))
	if len(names) != 4 {
		f.Fatalf("got %q, want two copies of two snapshots", names)
	}
	f.overwrite(names[2], []byte("garbage"))
	f.overwrite(names[3], f.objects(snapshotDir)[names[0]])
	if !f.checkSnapshot(rows[:21]).Outdated {
		f.Error("the older snapshot does not count as outdated")
	}
}

// The next snapshot repairs the metadata, although its rows have changed and the lost ones never come back.
func testReplacedMetadata(f *fixture) {
	checkCorrupt := func(want int) {
		f.Helper()
		if report, err := f.r.Verify(f.ctx, true); err != nil || len(report) != want {
			f.Fatalf("Verify = %q, %v; want %d corrupt objects", report, err, want)
		}
	}
	damage := func(packs map[string][]byte) {
		for key, b := range packs {
			f.overwrite(key, flip(b, len(b)/2))
		}
	}
	f.save("first")
	damage(f.objects(packDir))
	checkCorrupt(2)
	checkCorrupt(2)
	f.save("second")
	checkCorrupt(0)

	f.Log("damage that only an old snapshot suffers is reported once")
	f.must(f.collect(true))
	old := f.objects(packDir)
	f.save("third")
	damage(old)
	checkCorrupt(2)
	checkCorrupt(0)
}

func testCollect(f *fixture) {
	all := blobs(40)
	for group := range slices.Chunk(all, 4) {
		f.must(f.store(group...))
	}
	generation := f.r.Generation()
	f.must(failpoint.Arm("bucket/delete=error@3"))
	f.is(f.collect(false, all[6:]...), failpoint.ErrInjected)
	f.reopen()
	f.read(all[6:], 0, 0)
	f.must(f.collect(false, all[6:]...))
	if n := len(f.objects(packDir)); n != 1 {
		f.Errorf("got %d packs, want them merged into one", n)
	}
	f.must(f.collect(false, all[7:]...))
	f.read(all[6:], 0, 0) // one dead record is not worth a rewrite
	f.must(f.collect(true, all[7:]...))
	if f.r.Generation() != generation {
		f.Error("collecting changed the generation")
	}
	f.rebuild()
	f.read(all[:7], 7, 7)
	f.read(all[7:], 0, 0)
}

func TestLocation(t *testing.T) {
	for l, valid := range map[backend.Location]bool{
		{URL: "s3://bucket"}: true,
		{URL: "s3://bucket/a/b/", Endpoint: "http://nas:9000/"}: true,
		{URL: "bucket/a"}: false,
		{URL: "s3:///a"}:  false,
		{URL: "s3://bucket", Endpoint: "nas:9000"}:               false,
		{URL: "s3://bucket", Endpoint: "https://nas/bucket"}:     false,
		{URL: "s3://bucket", Endpoint: "https://key:secret@nas"}: false,
	} {
		if err := l.Validate(); (err == nil) != valid {
			t.Errorf("%+v: %v", l, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"format":1,"object":"owner"}`))
	f.Add([]byte("\x01k\x01v\x05"))
	payload, header := []byte("x"), make([]byte, pack.RecordHeaderLen)
	pack.Record{Kind: uint8(chunks.Chunk), ID: id.Sum(payload), Raw: 1, Stored: 1, Sum: pack.Checksum(payload)}.Put(header)
	f.Add(append(header, payload...))
	f.Fuzz(func(t *testing.T, b []byte) {
		decodeDocument(ownerName, b)
		if rest := decodeRows(b, func(_, _ []byte) {}); !bytes.HasSuffix(b, rest) {
			t.Errorf("the remainder %x is not a suffix", rest)
		}
		entries, _ := decodeTable(b, int64(len(b)))
		for _, e := range append(entries, salvage(b)...) {
			if int(e.offset)+int(e.length) > len(b) {
				t.Errorf("%+v is out of range", e)
			}
		}
	})
}

// badSector is a store that cannot read the byte at one offset of a pack.
type badSector struct {
	backend.Backend
	at     int64
	prefix string // of the packs' names
}

func (s *badSector) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if strings.HasPrefix(name, s.prefix) && offset <= s.at && s.at < offset+length {
		return nil, backend.ErrUnreadable
	}
	return s.Backend.Get(ctx, name, offset, length)
}

func testBadSector(f *fixture) {
	all := blobs(10)
	f.must(f.store(all...))
	disk := &badSector{Backend: f.r.client.store, at: 450_000}
	f.r.client.store = disk
	f.read(all, 1, 2)
	f.is(f.collect(true, all...), errDiskFailing)

	f.Log("a pack that could not even be indexed is kept, and found when the error passes")
	disk.at = 0
	for p := range f.r.index.list() {
		f.must(f.r.index.drop(p, true))
	}
	f.is(f.collect(true, all...), errDiskFailing)
	disk.at = -1
	f.must(f.collect(true, all...))
	f.read(all, 0, 0)

	f.Log("a damaged pack is replaced once its content is stored again")
	disk.at = 450_000
	f.read(all, 1, 2)
	f.must(f.store(all...))
	f.must(f.collect(true, all...))
	disk.at = -1
	f.read(all, 0, 0)
}

// spoil gives the only pack a bad sector.
func (f *fixture) spoil(at int64) (*badSector, packID) {
	p := slices.Collect(maps.Keys(f.r.index.list()))[0]
	disk := &badSector{Backend: f.r.client.store, at: at, prefix: p.name()}
	f.r.client.store = disk
	return disk, p
}

func testCollectAroundBadSector(f *fixture) {
	all := blobs(11)
	live, purged := all[:10], all[10:]
	f.must(f.store(live...))
	disk, _ := f.spoil(450_000)
	f.read(live, 1, 2)
	f.must(f.store(purged...))
	f.is(f.collect(true, live...), errDiskFailing)
	disk.at = -1
	f.rebuild()
	f.read(purged, 1, 1)
	f.read(live, 0, 0)
}

func testUnreadableTable(f *fixture) {
	all := blobs(2)
	live, purged := all[:1], all[1:]
	f.must(f.store(live...))
	_, p := f.spoil(0)
	f.must(f.r.index.drop(p, true))
	f.must(f.store(purged...))
	f.is(f.collect(true, live...), errDiskFailing)
	f.read(purged, 1, 1)

	f.Log("the pack goes once its content is stored again, and no old snapshot can need it")
	f.must(f.store(live...))
	for range 2 {
		f.must(f.r.Snapshot(f.ctx, f.table(), Info{}))
	}
	_, err := f.collectWith(CollectOptions{Exhaustive: true}, live...)
	f.is(err, errDiskFailing)
	f.must(f.collect(true, live...))
	if len(f.objects(p.name())) > 0 {
		f.Error("the unreadable pack is still there")
	}
	f.read(live, 0, 0)
}

// An unreadable pack may hold a missing manifest, which may name any chunk.
func testUnreadableManifest(f *fixture) {
	all := blobs(2)
	f.must(f.store(all[0]))
	_, p := f.spoil(0)
	f.must(f.r.index.drop(p, true))
	f.must(f.store(all[1]))
	_, err := f.r.Collect(f.ctx, CollectOptions{Exhaustive: true}, func(keep func(chunks.File) error) error {
		f.is(keep(chunks.File{Size: 1 << 20, Manifest: id.Digest{1}}), chunks.ErrMissing)
		return nil
	})
	f.is(err, errDiskFailing)
	f.read(all[1:], 0, 0)
}

// inventor is a store that lists packs which it does not have.
type inventor struct {
	backend.Backend
	packs int
	reads atomic.Int64
}

func (s *inventor) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if !strings.HasPrefix(name, packDir) {
		return s.Backend.Get(ctx, name, offset, length)
	}
	s.reads.Add(1)
	return nil, backend.ErrAbsent
}

func (s *inventor) List(context.Context, string) (map[string]int64, error) {
	sizes := map[string]int64{packID{1}.name(): 1 << 40}
	for i := range s.packs {
		sizes[packID{2, byte(i), byte(i >> 8)}.name()] = 1000
	}
	return sizes, nil
}

func testInventedPacks(f *fixture) {
	server := &inventor{Backend: f.r.client.store, packs: 1}
	f.r.client.store = server
	_, err := f.r.Verify(f.ctx, false)
	f.must(err)
	if n := f.r.Bytes(); n != 0 {
		f.Errorf("%d bytes count as stored", n)
	}
	if n := server.reads.Load(); n != 1 {
		f.Errorf("an absent pack was requested %d times", n)
	}
	server.packs = 5000
	_, err = f.r.Verify(f.ctx, false)
	if n := server.reads.Load(); err == nil || n > 200 {
		f.Errorf("got %v after %d requests, want an early failure", err, n)
	}
}

func testLostPacks(f *fixture) {
	dir := f.TempDir()
	f.opts.Location = backend.Location{URL: dir}
	f.must(Create(f.ctx, f.opts, f.r.Owner()))
	f.rebuild()
	all := blobs(1)
	f.must(f.store(all...))
	f.must(os.RemoveAll(filepath.Join(dir, "lockstep-"+storeID(f.r.client.key), packDir)))
	f.is(f.r.Snapshot(f.ctx, f.table(), Info{}), ErrCorrupt)
	f.must(f.store(all...))
	f.must(f.r.Snapshot(f.ctx, f.table(), Info{}))
	f.read(all, 0, 0)
}

package repository

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/lockstep-sync/lockstep/daemon/storage/backup/backend"
)

const (
	snapshotDir = "snapshots/"
	// snapshotsPerHour is how many snapshots of each hour are kept besides the last one.
	snapshotsPerHour = 12
	// alwaysKept is how many of the newest snapshots are kept even after they have expired, so that there is a
	// fallback if the newest is damaged.
	alwaysKept = 2
)

var (
	// snapshotName captures the name of a snapshot, its number and, if it has one, its time.
	snapshotName = regexp.MustCompile(`^(snapshots/(\d{16})-(?:(\d+)_)?\w+)\.[ab]$`)
	// copySuffixes distinguish the two objects of a snapshot.
	copySuffixes = []string{".a", ".b"}
)

// listedSnapshot is what the repository's listing says about a snapshot.
type listedSnapshot struct {
	number uint64
	// created is zero if the snapshot is unreadable and its name has no time.
	created time.Time
	objects []string // the names of its copies
}

// catalog lists snapshots, oldest first.
type catalog []listedSnapshot

func newSnapshotName(number uint64, created time.Time) string {
	return fmt.Sprintf("%s%016d-%d_%s", snapshotDir, number, max(0, created.UnixNano()), rand.Text())
}

// parseCatalog groups object names by snapshot. It ignores other names.
func parseCatalog(names []string) (all catalog) {
	previous := ""
	for _, name := range slices.Sorted(slices.Values(names)) {
		match := snapshotName.FindStringSubmatch(name)
		if match == nil {
			continue
		}
		if match[1] != previous {
			previous = match[1]
			var s listedSnapshot
			s.number, _ = strconv.ParseUint(match[2], 10, 64) // It has 16 digits.
			if nanos, err := strconv.ParseInt(match[3], 10, 64); err == nil {
				s.created = time.Unix(0, nanos).UTC()
			}
			all = append(all, s)
		}
		last := &all[len(all)-1]
		last.objects = append(last.objects, name)
	}
	return all
}

// catalog lists the repository's snapshots. A snapshot's time is normally part of its name. Only the snapshots
// whose names lack it are downloaded.
func (c *client) catalog(ctx context.Context) (catalog, error) {
	sizes, err := c.store.List(ctx, snapshotDir)
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	all := parseCatalog(slices.Collect(maps.Keys(sizes)))
	for i, s := range all {
		if !s.created.IsZero() {
			continue
		}
		d, err := c.readSnapshot(ctx, s)
		if err == nil {
			all[i].created = d.Snapshot.Created
		} else if !errors.Is(err, ErrCorrupt) {
			return nil, err
		}
	}
	return all, nil
}

// readSnapshot returns an intact copy of s, or an error that wraps ErrCorrupt if there is none.
func (c *client) readSnapshot(ctx context.Context, s listedSnapshot) (d document, err error) {
	mayBeIntact := false
	for _, name := range s.objects {
		if d, err = c.readDocument(ctx, name); !errors.Is(err, ErrCorrupt) {
			return d, err
		}
		mayBeIntact = mayBeIntact || errors.Is(err, backend.ErrUnreadable)
	}
	if mayBeIntact { // Callers skip ErrCorrupt, and might then delete this snapshot's history.
		return d, errDiskFailing
	}
	return d, err
}

func (c *client) removeSnapshots(ctx context.Context, all catalog) error {
	for _, s := range all {
		for _, name := range s.objects {
			if err := c.remove(ctx, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// newest returns the highest number, or 0.
func (all catalog) newest() uint64 {
	if len(all) == 0 {
		return 0
	}
	return all[len(all)-1].number
}

// thin limits the number of snapshots. It keeps the first snapshotsPerHour and the last of each hour, the
// alwaysKept newest, and the one numbered recoveredAt, which was the newest at a recovery. Every version that
// stayed in the history for an hour is in one of these, so a member cannot push it out by causing many snapshots.
func (all catalog) thin(recoveredAt uint64) (kept, surplus catalog) {
	hour := func(i int) int64 { return all[i].created.Truncate(time.Hour).Unix() }
	perHour := map[int64]int{}
	for i, s := range all {
		perHour[hour(i)]++
		switch {
		case perHour[hour(i)] <= snapshotsPerHour, i >= len(all)-alwaysKept, hour(i+1) != hour(i), s.number == recoveredAt:
			kept = append(kept, s)
		default:
			surplus = append(surplus, s)
		}
	}
	return kept, surplus
}

// redate moves the time of each snapshot forward to when it was first seen. See CollectOptions.FirstSeen.
func (all catalog) redate(firstSeen func(names []string) []time.Time) {
	names := make([]string, len(all))
	for i, s := range all {
		names[i] = s.objects[0]
	}
	for i, seen := range firstSeen(names) {
		if seen.After(all[i].created) {
			all[i].created = seen
		}
	}
}

// expired returns how many of the oldest snapshots have expired. A snapshot has expired if the next one was written
// no later than cutoff.
func (all catalog) expired(cutoff time.Time) (n int) {
	for n+1 < len(all) && !all[n+1].created.After(cutoff) {
		n++
	}
	return n
}

// SnapshotTimes returns the times of a repository's snapshots, oldest first, by the clocks of their
// writers. It does not use o.Dir.
func SnapshotTimes(ctx context.Context, o Options) ([]time.Time, error) {
	c, err := newClient(o)
	if err != nil {
		return nil, err
	}
	defer c.close()
	if _, _, err := c.readOwner(ctx); err != nil {
		return nil, err
	}
	all, err := c.catalog(ctx)
	times := []time.Time{}
	for _, s := range all {
		if !s.created.IsZero() {
			times = append(times, s.created)
		}
	}
	return times, err
}

package catalog

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/lockstep-sync/lockstep/meta/entry"
)

// A wallTime is what a clock showed, in no particular zone. It counts seconds as if that clock showed UTC.
type wallTime int64

// The times of files are kept between these, so that every day has a number of the form YYYYMMDD.
var (
	firstWallTime = wallTime(time.Date(1800, 1, 1, 0, 0, 0, 0, time.UTC).Unix())
	lastWallTime  = wallTime(time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC).Unix())
)

// wallTimeOf returns what this machine's clock showed at t.
func wallTimeOf(t time.Time) wallTime {
	_, offset := t.Local().Zone()
	return min(max(wallTime(t.Unix()), firstWallTime), lastWallTime) + wallTime(offset)
}

func (w wallTime) time() time.Time { return time.Unix(int64(w), 0).UTC() }

// day returns the date as YYYYMMDD.
func (w wallTime) day() int {
	year, month, day := w.time().Date()
	return year*10_000 + int(month)*100 + day
}

// place is the position of a photo in an order.
type place struct {
	taken wallTime
	entry entry.ID
}

// newestFirst orders places. The entry decides a tie, so that pages neither skip nor repeat a photo.
func newestFirst(a, b place) int {
	return cmp.Or(cmp.Compare(b.taken, a.taken), bytes.Compare(a.entry[:], b.entry[:]))
}

// order has the listed photos of one album.
type order struct {
	places []place    // newest first
	days   []dayCount // newest first
}

type dayCount struct{ day, count int }

func newOrder(places []place) *order {
	slices.SortFunc(places, newestFirst)
	o := &order{places: places}
	for _, p := range places {
		day := p.taken.day()
		if len(o.days) == 0 || o.days[len(o.days)-1].day != day {
			o.days = append(o.days, dayCount{day: day})
		}
		o.days[len(o.days)-1].count++
	}
	return o
}

// from returns the photos of a day, as YYYYMMDD, and of all earlier ones.
func (o *order) from(day int) []place {
	return o.places[sort.Search(len(o.places), func(i int) bool { return o.places[i].taken.day() <= day }):]
}

// countDays returns the days that any of the orders has, newest first, and the number of photos on each.
func countDays(orders []*order) (days, counts []int) {
	var all []dayCount
	for _, o := range orders {
		all = append(all, o.days...)
	}
	slices.SortFunc(all, func(a, b dayCount) int { return cmp.Compare(b.day, a.day) })
	days = make([]int, 0, len(all))
	counts = make([]int, 0, len(all))
	for _, d := range all {
		if len(days) == 0 || days[len(days)-1] != d.day {
			days = append(days, d.day)
			counts = append(counts, 0)
		}
		counts[len(counts)-1] += d.count
	}
	return days, counts
}

// takeNewest removes the newest place from lists, each of which is ordered. It returns the index of the list that had
// it, or false if all are empty.
func takeNewest(lists [][]place) (newest place, index int, ok bool) {
	for i, list := range lists {
		if len(list) == 0 {
			continue
		}
		if !ok || newestFirst(list[0], newest) < 0 {
			newest = list[0]
			index = i
			ok = true
		}
	}
	if ok {
		lists[index] = lists[index][1:]
	}
	return newest, index, ok
}

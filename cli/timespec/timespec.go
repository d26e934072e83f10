// Package timespec parses the times and ages that users type on the command line, such as
// "2h ago" and "yesterday 14:00".
package timespec

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// timeLayouts lists the accepted absolute formats.
var timeLayouts = []string{
	time.RFC3339Nano,
	"2006-01-02T15:04:05", "2006-01-02T15:04",
	"2006-01-02 15:04:05", "2006-01-02 15:04",
	"2006-01-02",
}

// Parse parses s relative to now and reports whether it is valid. It accepts:
//
//   - absolute times, such as "2026-11-23 10:00" or RFC 3339;
//   - ages, such as "2h ago" or "3 days ago";
//   - a day, a time of day or both, such as "yesterday 14:00", "last friday 9am" or "nov 23".
//
// The time zone defaults to that of now. A day alone means its start, a weekday means the most
// recent one before today, and a time of day alone means its most recent occurrence.
func Parse(s string, now time.Time) (time.Time, bool) {
	for _, layout := range timeLayouts {
		if t, err := time.ParseInLocation(layout, s, now.Location()); err == nil {
			return t, true
		}
	}
	words := strings.Fields(strings.ToLower(s))
	n := len(words)
	switch {
	case n == 0:
		return time.Time{}, false
	case n == 1 && words[0] == "now":
		return now, true
	case words[n-1] == "ago":
		return parseAgo(words[:n-1], now)
	}
	clock, hasClock := parseClock(words[n-1])
	if hasClock {
		if words = words[:n-1]; len(words) > 1 && words[len(words)-1] == "at" {
			words = words[:len(words)-1]
		}
	}
	if len(words) == 0 {
		t := onDay(now, 0, clock)
		if t.After(now) {
			t = onDay(now, -1, clock)
		}
		return t, true
	}
	day, ok := parseDay(words, now)
	if !ok {
		return time.Time{}, false
	}
	return onDay(day, 0, clock), true
}

// onDay returns the given time of day, days after t. It counts calendar days, which is correct
// across daylight saving changes.
func onDay(t time.Time, days int, clock time.Time) time.Time {
	y, m, d := t.Date()
	return time.Date(y, m, d+days, clock.Hour(), clock.Minute(), clock.Second(), 0, t.Location())
}

// parseClock parses a time of day: 15:04, 15:04:05, 9am, 2:30pm, noon or midnight.
func parseClock(s string) (time.Time, bool) {
	switch s {
	case "noon":
		s = "12:00"
	case "midnight":
		s = "0:00"
	}
	for _, layout := range []string{"15:04", "15:04:05", "3pm", "3:04pm"} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// parseDay parses "today", "yesterday", a weekday, or a date with or without a year.
func parseDay(words []string, now time.Time) (time.Time, bool) {
	if len(words) == 2 && words[0] == "last" {
		if d, ok := weekday(words[1]); ok {
			return lastWeekday(d, now), true
		}
		return time.Time{}, false
	}
	if len(words) == 1 {
		switch words[0] {
		case "today":
			return now, true
		case "yesterday":
			return onDay(now, -1, time.Time{}), true
		}
		if d, ok := weekday(words[0]); ok {
			return lastWeekday(d, now), true
		}
		t, err := time.ParseInLocation("2006-01-02", words[0], now.Location())
		return t, err == nil
	}
	s := strings.Join(words, " ")
	for _, layout := range []string{"Jan 2 2006", "2 Jan 2006", "January 2 2006", "2 January 2006"} {
		if t, err := time.ParseInLocation(layout, s, now.Location()); err == nil {
			return t, true
		}
		t, err := time.ParseInLocation(layout, s+" "+strconv.Itoa(now.Year()), now.Location())
		if err != nil {
			continue
		}
		if t.After(now) {
			t, err = time.ParseInLocation(layout, s+" "+strconv.Itoa(now.Year()-1), now.Location())
		}
		return t, err == nil
	}
	return time.Time{}, false
}

func lastWeekday(d time.Weekday, now time.Time) time.Time {
	back := (int(now.Weekday()) - int(d) + 6) % 7
	return onDay(now, -back-1, time.Time{})
}

// weekday parses a weekday name or its three-letter abbreviation.
func weekday(s string) (time.Weekday, bool) {
	for d := time.Sunday; d <= time.Saturday; d++ {
		if name := strings.ToLower(d.String()); s == name || s == name[:3] {
			return d, true
		}
	}
	return 0, false
}

// parseAgo parses the words before "ago", such as "2h", "an hour" or "1 year 2 months". Months
// and years follow the calendar, and a day is 24 hours.
func parseAgo(words []string, now time.Time) (time.Time, bool) {
	if len(words) == 1 {
		d, ok := ParseAge(words[0])
		return now.Add(-d), ok
	}
	if len(words) == 0 || len(words)%2 != 0 {
		return time.Time{}, false
	}
	t := now
	for i := 0; i < len(words); i += 2 {
		n := 1
		if words[i] != "a" && words[i] != "an" {
			u, err := strconv.ParseUint(words[i], 10, 16)
			if err != nil {
				return time.Time{}, false
			}
			n = int(u)
		}
		switch strings.TrimSuffix(words[i+1], "s") {
		case "second", "sec", "":
			t = t.Add(-time.Duration(n) * time.Second)
		case "minute", "min", "m":
			t = t.Add(-time.Duration(n) * time.Minute)
		case "hour", "hr", "h":
			t = t.Add(-time.Duration(n) * time.Hour)
		case "day", "d":
			t = t.Add(-time.Duration(n) * 24 * time.Hour)
		case "week", "w":
			t = t.Add(-time.Duration(n) * 7 * 24 * time.Hour)
		case "month":
			t = t.AddDate(0, -n, 0)
		case "year", "y":
			t = t.AddDate(-n, 0, 0)
		default:
			return time.Time{}, false
		}
	}
	return t, true
}

// ParseAge parses a non-negative duration in the syntax of time.ParseDuration, or a whole
// number of days or weeks such as "3d" or "1w". It reports whether s is valid.
func ParseAge(s string) (time.Duration, bool) {
	unit := time.Duration(0)
	switch {
	case strings.HasSuffix(s, "d"):
		unit = 24 * time.Hour
	case strings.HasSuffix(s, "w"):
		unit = 7 * 24 * time.Hour
	default:
		d, err := time.ParseDuration(s)
		return d, err == nil && d >= 0
	}
	n, err := strconv.ParseUint(s[:len(s)-1], 10, 16)
	if err != nil || n > uint64(math.MaxInt64/int64(unit)) {
		return 0, false
	}
	return time.Duration(n) * unit, true
}

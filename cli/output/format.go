package output

import (
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// Size formats a number of bytes, such as "1.5 MiB". A negative number counts as 0.
func Size(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }

// Limit formats a number of bytes that a user has chosen, so that they recognize it: "320 MB" or "500 GiB".
func Limit(n int64) string {
	text, _ := formatLimit(n)
	return text
}

// SizeOfLimit formats a size with its Limit, both in the same kind of units, such as "1.5 MB of 320 MB".
func SizeOfLimit(size, limit int64) string {
	text, isBinary := formatLimit(limit)
	if isBinary {
		return Size(size) + " of " + text
	}
	return humanize.Bytes(uint64(max(size, 0))) + " of " + text
}

// formatLimit uses decimal units, unless binary ones need fewer decimal places.
func formatLimit(n int64) (text string, isBinary bool) {
	decimal, decimalPlaces := inUnits(n, 1000, "B", "kB", "MB", "GB", "TB", "PB")
	binary, binaryPlaces := inUnits(n, 1024, "B", "KiB", "MiB", "GiB", "TiB", "PiB")
	if binaryPlaces < decimalPlaces {
		return binary, true
	}
	return decimal, false
}

// inUnits formats n bytes in the largest unit that fits, with up to six decimal places. Each unit is step times the last.
func inUnits(n int64, step float64, units ...string) (text string, places int) {
	value := float64(n)
	for value >= step && len(units) > 1 {
		value /= step
		units = units[1:]
	}
	number := strings.TrimRight(strconv.FormatFloat(value, 'f', 6, 64), "0")
	_, fraction, _ := strings.Cut(number, ".")
	return strings.TrimSuffix(number, ".") + " " + units[0], len(fraction)
}

// Count formats a number with separators, such as "1,234".
func Count(n uint64) string { return humanize.Comma(int64(n)) }

// Plural formats a number with its noun, such as "1 file" or "1,234 files".
func Plural(n uint64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return Count(n) + " " + many
}

// Time formats t in the local time zone. The zero time is "-".
func Time(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.Local().Format("2006-01-02 15:04:05")
}

// Seconds formats a duration of s seconds. The longer the duration is, the more it is rounded.
func Seconds(s float64) string {
	d := time.Duration(s * float64(time.Second))
	switch {
	case d < 10*time.Second:
		return d.Round(10 * time.Millisecond).String()
	case d < time.Hour:
		return d.Round(time.Second).String()
	}
	return d.Round(time.Minute).String()
}

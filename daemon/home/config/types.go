package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockstep-sync/lockstep/internal/spelling"
	"github.com/lockstep-sync/lockstep/internal/vfs"
)

func boolType() valueType[bool] { return valueType[bool]{parse: parseBool, format: strconv.FormatBool} }

func rateType() valueType[int64] { return valueType[int64]{parse: ParseRate, format: FormatRate} }

func sizeType() valueType[int64] { return valueType[int64]{parse: ParseSize, format: FormatSize} }

func scrubDaysType() valueType[int] {
	return valueType[int]{parse: parseScrubDays, format: strconv.Itoa}
}

func reserveType() valueType[vfs.Reserve] {
	return valueType[vfs.Reserve]{parse: parseReserve, format: formatReserve}
}

func proxyType() valueType[netip.Prefix] {
	return valueType[netip.Prefix]{parse: ParseProxy, format: formatProxy}
}

func pathType() valueType[string] {
	return textType(func(s string) (string, error) { return s, nil }, "none")
}

func advertiseType() valueType[string] {
	return valueType[string]{parseList: parseAdvertised, format: func(s string) string { return s }}
}

func delayType() valueType[time.Duration] {
	t := durationType(parseDelay)
	t.format = formatDelay
	return t
}

func commandType() valueType[[]string] {
	return valueType[[]string]{
		parseList: parseCommand,
		format:    func(args []string) string { return cmp.Or(strings.Join(args, " "), "off") },
		toJSON:    func(args []string) any { return append([]string{}, args...) }, // never null
	}
}

// textType returns the type of a string that is shown as ifEmpty while it is empty.
func textType(parse func(string) (string, error), ifEmpty string) valueType[string] {
	return valueType[string]{parse: parse, format: func(s string) string { return cmp.Or(s, ifEmpty) }}
}

func enumType(words ...string) valueType[string] {
	parse := func(s string) (string, error) {
		if !slices.Contains(words, s) {
			return "", fmt.Errorf("invalid value %q: use one of %s", s, strings.Join(words, ", "))
		}
		return s, nil
	}
	return textType(parse, "")
}

func durationType(parse func(string) (time.Duration, error)) valueType[time.Duration] {
	return valueType[time.Duration]{parse: parse, format: time.Duration.String, toJSON: inSeconds, jsonSuffix: "_s"}
}

func inSeconds(d time.Duration) any { return d.Seconds() }

func parseBool(s string) (bool, error) {
	if s != "true" && s != "false" {
		return false, fmt.Errorf("invalid value %q: use true or false", s)
	}
	return s == "true", nil
}

func parseName(s string) (string, error) {
	if s == "" {
		return "", nil
	}
	return s, spelling.CheckPlain(spelling.MachineName(s))
}

// Limits on scan_interval. A shorter one would keep the node scanning constantly, and a longer
// one would leave missed changes unsynced for too long.
const (
	minScan = 10 * time.Second
	maxScan = 7 * 24 * time.Hour
)

func parseScanInterval(s string) (time.Duration, error) {
	d, err := time.ParseDuration(s)
	if err != nil {
		return 0, fmt.Errorf(`invalid duration %q: use a value such as "90s", "10m" or "1h30m"`, s)
	}
	if d < minScan || d > maxScan {
		return 0, fmt.Errorf("%s is not between %s and %s", d, minScan, maxScan)
	}
	return d, nil
}

// maxScrubDays limits scrub_days. A larger value is probably a typo.
const maxScrubDays = 3650

func parseScrubDays(s string) (int, error) {
	n, err := strconv.Atoi(s)
	if err != nil || n < 0 || n > maxScrubDays {
		return 0, fmt.Errorf("invalid value %q: use a number of days from 1 to %d, or 0 for never", s, maxScrubDays)
	}
	return n, nil
}

func parseCommand(value any) ([]string, error) {
	invalid := errors.New(`use a list of strings that holds a program and its arguments, ` +
		`such as ["/usr/local/bin/alert", "--urgent"]`)
	list, ok := value.([]any)
	if !ok {
		return nil, invalid
	}
	var args []string
	for i, v := range list {
		arg, ok := v.(string)
		noProgram := i == 0 && arg == ""
		if !ok || noProgram {
			return nil, invalid
		}
		args = append(args, arg)
	}
	return args, nil
}

func parseNotifyTimeout(s string) (time.Duration, error) {
	d, err := time.ParseDuration(s)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf(`invalid duration %q: use a positive value such as "30s" or "2m"`, s)
	}
	return d, nil
}

package config

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	day = 24 * time.Hour
	// maxEraseDays limits erase_delay. A larger value is probably a typo.
	maxEraseDays = 3650
)

func parseDelay(s string) (time.Duration, error) {
	d, err := time.ParseDuration(s)
	if number, inDays := strings.CutSuffix(s, "d"); inDays {
		var days int
		days, err = strconv.Atoi(number)
		d = time.Duration(min(max(days, -1), maxEraseDays+1)) * day
	}
	if err != nil || d < 0 || d > maxEraseDays*day {
		return 0, fmt.Errorf(
			`invalid duration %q: use a value such as "7d" or "36h", up to "%dd", or 0 to erase at once`,
			s, maxEraseDays)
	}
	return d, nil
}

// formatDelay returns a value of erase_delay as it is written in config.toml.
func formatDelay(d time.Duration) string {
	if d > 0 && d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return d.String()
}

package cli

import (
	"strings"
	"testing"
	"time"
)

func TestProgressFrame(t *testing.T) {
	t.Parallel()
	const m = 1 << 20
	for name, c := range map[string]struct {
		steps []position // ten seconds apart
		width int
		want  string
	}{
		"bar":          {[]position{{}, {bytes: 20 * m, totalBytes: 41 * m}}, 77, "op 48% [========>----------]  11s left  2.0 MiB/s  20 MiB of 41 MiB"},
		"narrow":       {[]position{{}, {bytes: 20 * m, totalBytes: 41 * m}}, 20, "op 48%  11s left"},
		"slows down":   {[]position{{}, {bytes: 90 * m}, {bytes: 100 * m, totalBytes: 109 * m}}, 30, "op 91%  10s left  1.0 MiB/s"},
		"stalls":       {[]position{{}, {bytes: m}, {bytes: m, totalBytes: 2 * m}}, 50, "op 50%  1.0 MiB of 2.0 MiB"},
		"empty files":  {[]position{{}, {files: 3, totalFiles: 4}}, 20, "op 75%  4s left"},
		"no total":     {[]position{{detail: "a\nb"}}, 77, `op | 0s  a\nb`},
		"low estimate": {[]position{{}, {bytes: 20 * m, totalBytes: m}}, 77, "op / 10s  2.0 MiB/s  20 MiB"},
		"download":     {[]position{position{}.advance("", 4*m).advance("", 0).advance("", 3*m)}, 50, "op 25%  1.0 MiB of 4.0 MiB"},
	} {
		p, got := newProgress("op"), ""
		for i, at := range c.steps {
			p.set(at)
			got = p.frame(time.Duration(i)*rateWindow, c.width)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestProgressFitsWidth(t *testing.T) {
	t.Parallel()
	p := newProgress("backup recover")
	for width := 1; width < 200; width++ {
		p.set(position{bytes: int64(width) << 20, totalBytes: 150 << 20, detail: strings.Repeat("界", 100)})
		if got := p.frame(time.Duration(width)*time.Second, width); displayWidth(got) > width {
			t.Errorf("%q is wider than %d columns", got, width)
		}
	}
}

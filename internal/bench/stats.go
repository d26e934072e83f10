package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// result is one measurement from one run of a tool.
type result struct {
	Workload string  `json:"workload"`
	Metric   string  `json:"metric"`
	Unit     string  `json:"unit"`
	Tool     string  `json:"tool"`
	Run      int     `json:"run"`
	Value    float64 `json:"value"`
	// Note explains a missing value, such as a timeout or a tree mismatch.
	Note string `json:"note,omitempty"`
}

// summary aggregates a tool's results for one metric of one workload.
type summary struct {
	Workload string  `json:"workload"`
	Metric   string  `json:"metric"`
	Unit     string  `json:"unit"`
	Tool     string  `json:"tool"`
	Runs     int     `json:"runs"`
	Median   float64 `json:"median"`
	Min      float64 `json:"min"`
	Max      float64 `json:"max"`
	// Ratio is Median divided by the median of the tool named Baseline, or 0 without a baseline.
	Ratio    float64 `json:"ratio,omitempty"`
	Baseline string  `json:"baseline,omitempty"`
	// Missed counts the runs without a value, and Note explains the first of them.
	Missed int    `json:"missed,omitempty"`
	Note   string `json:"note,omitempty"`
}

// median returns the median of v, or 0 if v is empty.
func median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(v))
	if n := len(s); n%2 == 0 {
		return (s[n/2-1] + s[n/2]) / 2
	}
	return s[len(s)/2]
}

// percentile returns the smallest value that at least p percent of v do not exceed
// (the nearest-rank method); 0 for no values.
func percentile(v []float64, p int) float64 {
	if len(v) == 0 {
		return 0
	}
	s := slices.Sorted(slices.Values(v))
	rank := (p*len(s) + 99) / 100
	return s[max(rank, 1)-1]
}

// hashFloor is the name under which W11 reports the time to hash the file once.
const hashFloor = "floor: hash once"

// baselines lists the tools that ratios can refer to, in order of preference.
var baselines = []string{"floor", hashFloor, "cp"}

// summarize groups results by workload, metric and tool. Workloads are in natural order, and
// the rest in order of first appearance. Ratios are relative to the first of baselines that has
// a value.
func summarize(results []result) []summary {
	type line struct{ workload, metric string }
	var lines []line
	var tools []string
	values := map[line]map[string][]float64{}
	summaries := map[line]map[string]*summary{}
	for _, f := range results {
		l := line{f.Workload, f.Metric}
		if values[l] == nil {
			values[l] = map[string][]float64{}
			summaries[l] = map[string]*summary{}
			lines = append(lines, l)
		}
		if !slices.Contains(tools, f.Tool) {
			tools = append(tools, f.Tool)
		}
		s := summaries[l][f.Tool]
		if s == nil {
			s = &summary{Workload: f.Workload, Metric: f.Metric, Unit: f.Unit, Tool: f.Tool}
			summaries[l][f.Tool] = s
		}
		if f.Note != "" {
			s.Missed++
			s.Note = cmp.Or(s.Note, f.Note)
			continue
		}
		values[l][f.Tool] = append(values[l][f.Tool], f.Value)
	}
	slices.SortStableFunc(lines, func(a, b line) int { return compareNatural(a.workload, b.workload) })
	var out []summary
	for _, l := range lines {
		var baseline string
		if i := slices.IndexFunc(baselines, func(t string) bool { return len(values[l][t]) > 0 }); i >= 0 {
			baseline = baselines[i]
		}
		base := median(values[l][baseline])
		for _, t := range tools {
			s := summaries[l][t]
			if s == nil {
				continue
			}
			if v := values[l][t]; len(v) > 0 {
				s.Runs = len(v)
				s.Median = median(v)
				s.Min = slices.Min(v)
				s.Max = slices.Max(v)
				if base > 0 {
					s.Ratio = s.Median / base
					s.Baseline = baseline
				}
			}
			out = append(out, *s)
		}
	}
	return out
}

// compareNatural orders names by their number, so that W9 precedes W10.
func compareNatural(a, b string) int {
	na, ra := splitNumber(a)
	nb, rb := splitNumber(b)
	return cmp.Or(cmp.Compare(na, nb), cmp.Compare(ra, rb))
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// splitNumber splits "W7b src" into 7 and "b src".
func splitNumber(s string) (n int, rest string) {
	i := 0
	for i < len(s) && !isDigit(s[i]) {
		i++
	}
	for i < len(s) && isDigit(s[i]) {
		n = n*10 + int(s[i]-'0')
		i++
	}
	return n, s[i:]
}

// printTable writes summaries as an aligned table.
func printTable(w io.Writer, sums []summary) error {
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprint(tw, "workload\tmetric\ttool\tmedian\tmin\tmax\tratio\truns\t\n")
	last := ""
	for _, s := range sums {
		head := s.Workload + "\t" + s.Metric + ", " + s.Unit
		shown := head
		if head == last {
			shown = "\t"
		}
		last = head
		fmt.Fprintf(tw, "%s\t%s\t", shown, s.Tool)
		if s.Runs == 0 {
			fmt.Fprintf(tw, "-\t\t\t\t0\t%s\n", s.Note)
			continue
		}
		ratio := ""
		if s.Ratio > 0 {
			ratio = fmt.Sprintf("%.2f × %s", s.Ratio, s.Baseline)
		}
		fmt.Fprintf(tw, "%s\t%s\t%s\t%s\t%d\t", formatValue(s.Median), formatValue(s.Min), formatValue(s.Max), ratio, s.Runs)
		if s.Missed > 0 {
			fmt.Fprintf(tw, "%d failed: %s", s.Missed, s.Note)
		}
		fmt.Fprintln(tw)
	}
	return tw.Flush()
}

// formatValue formats v with about three significant digits and no exponent.
func formatValue(v float64) string {
	switch {
	case v == 0:
		return "0"
	case v >= 100:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case v >= 10:
		return strconv.FormatFloat(v, 'f', 1, 64)
	case v >= 1:
		return strconv.FormatFloat(v, 'f', 2, 64)
	}
	return strings.TrimRight(strings.TrimRight(strconv.FormatFloat(v, 'f', 4, 64), "0"), ".")
}

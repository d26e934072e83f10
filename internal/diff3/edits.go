package diff3

// changes returns the regions of a that any shortest diff to b modifies, in order. It returns
// false if more than maxEdits edits are needed.
//
// In the edit graph, every shortest path lies between the one that inserts earliest and the one
// that deletes earliest. If those two match a line identically, all do.
func changes(a, b []int32) (out []change, ok bool) {
	g, ok := newGrid(a, b)
	if !ok {
		return nil, false
	}
	early, late := g.walk(true), g.walk(false)
	i, j := 0, 0 // next lines of a and b
	for k, m := range early {
		if m < 0 || m != late[k] {
			continue
		}
		if k > i || int(m) > j {
			out = append(out, change{i, k, j, int(m)})
		}
		i, j = k+1, int(m)+1
	}
	if i < len(a) || j < len(b) {
		out = append(out, change{i, len(a), j, len(b)})
	}
	return out, true
}

// grid answers edit distance queries for suffixes of a and b.
type grid struct {
	a, b []int32
	// reach[d][(k+d)/2] is the longest suffix of a reachable with d edits on diagonal k. This
	// is Myers, "An O(ND) Difference Algorithm and Its Variations" (1986), run backwards.
	reach [][]int32
}

func newGrid(a, b []int32) (*grid, bool) {
	g := &grid{a: a, b: b}
	n, m := len(a), len(b)
	for d := 0; d <= min(n+m, maxEdits); d++ {
		now := make([]int32, d+1)
		for i := range now {
			k, x := 2*i-d, 0
			switch {
			case d == 0:
			case i == d, i > 0 && g.reach[d-1][i-1] >= g.reach[d-1][i]:
				x = int(g.reach[d-1][i-1]) + 1
			default:
				x = int(g.reach[d-1][i])
			}
			for x < n && x-k < m && a[n-1-x] == b[m-1-x+k] {
				x++
			}
			now[i] = int32(x)
		}
		g.reach = append(g.reach, now)
		if k := n - m; k >= -d && k <= d && (k+d)%2 == 0 && int(now[(k+d)/2]) >= n {
			return g, true
		}
	}
	return nil, false
}

// reachable reports whether d edits can turn a[i:] into b[j:].
func (g *grid) reachable(i, j, d int) bool {
	x := len(g.a) - i
	k := x - (len(g.b) - j)
	return d >= 0 && k >= -d && k <= d && int(g.reach[d][(k+d)/2]) >= x
}

// walk returns a shortest diff that maps each line of a to its line in b, or to -1. It prefers
// early insertions if insert is true, and early deletions otherwise.
func (g *grid) walk(insert bool) []int32 {
	out := make([]int32, len(g.a))
	i, j, d := 0, 0, len(g.reach)-1
	for i < len(g.a) || j < len(g.b) {
		canInsert := j < len(g.b) && g.reachable(i, j+1, d-1)
		canDelete := i < len(g.a) && g.reachable(i+1, j, d-1)
		canMatch := i < len(g.a) && j < len(g.b) && g.a[i] == g.b[j]
		switch {
		case insert && canInsert, canInsert && !canDelete && !canMatch:
			j++
			d--
		case !insert && canDelete, canDelete && !canMatch:
			out[i] = -1
			i++
			d--
		default:
			out[i] = int32(j)
			i++
			j++
		}
	}
	return out
}

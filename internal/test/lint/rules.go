//go:build ruleguard

// Package lint holds the project's own style rules. golangci-lint runs them through the ruleguard
// check of gocritic; see .golangci.yml. They are never compiled into a program.
package lint

import "github.com/quasilyte/go-ruleguard/dsl"

func packedAssignment(m dsl.Matcher) {
	isField := func(v dsl.Var) bool {
		return v.Node.Is("SelectorExpr") || v.Node.Is("IndexExpr")
	}
	// A swap is one step.
	m.Match(`$a, $b = $x, $y`).
		Where((isField(m["a"]) || isField(m["b"])) && (m["a"].Text != m["y"].Text || m["b"].Text != m["x"].Text)).
		Report("assign one field per statement")
	m.Match(`$a, $b, $c, $*_ = $_, $_, $_, $*_`).
		Where(isField(m["a"]) || isField(m["b"]) || isField(m["c"])).
		Report("assign one field per statement")
}

func unrelatedStatementInIf(m dsl.Matcher) {
	m.Match(`if $x = $_; $cond { $*_ }`, `if $x = $_; $cond { $*_ } else { $*_ }`).
		Where(!m["cond"].Contains(`$x`)).
		Report("the condition does not use $x: assign it before the if")
}

func mixedCondition(m dsl.Matcher) {
	m.Match(
		`$_ && $_ || $_`, `($_ && $_) || $_`, `!($_ && $_) || $_`,
		`$_ || $_ && $_`, `$_ || ($_ && $_)`, `$_ || !($_ && $_)`,
		`($_ || $_) && $_`, `!($_ || $_) && $_`,
		`$_ && ($_ || $_)`, `$_ && !($_ || $_)`,
	).Report("this condition mixes && and ||: name its parts")
}

func errorsInCmpOr(m dsl.Matcher) {
	m.Match(`cmp.Or($*_)`).
		Where(m["$$"].Type.Is("error")).
		Report("cmp.Or evaluates every argument: check each error where it happens")
}

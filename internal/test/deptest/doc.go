// Package deptest checks the structure of the repository: which packages may import which, which
// must be pure, that decoders are fuzzed, and that references in comments and documentation are valid.
// It contains only tests. They parse every Go file, regardless of build constraints.
package deptest

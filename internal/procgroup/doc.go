// Package procgroup stops a command together with its children. Process groups are specific to
// Unix. Elsewhere only the command itself is killed.
package procgroup

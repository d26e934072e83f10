// Package scenario tests the user-visible behavior of folder sync. It has no code outside its tests.
//
// The scripts in testdata change real directories, partition and stop nodes, and state the expected
// result. The runner uses only exported interfaces. The language is described in README.md.
package scenario

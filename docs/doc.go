// Package docs contains the documentation. Its tests run the commands in every "console" block
// against real nodes and compare the output with the page:
//
//	laptop$ lockstep log notes
//	REV  TIME  …
//
// The prompt names a machine, and each machine has its own home directory. "…" matches any
// text within a line, or any number of lines if it stands alone. A command that ends in "&"
// runs in the background until the page ends. A trailing "# exit code N" sets the expected exit
// code. TOKEN is replaced by the most recently printed invite token.
//
// Another test keeps the tutorial and the how-tos short, and free of the design's terms.
package docs

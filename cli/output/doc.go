// Package output formats what commands print: tables, wrapped text, JSON, sizes and times, and the progress line.
//
// A [Printer] holds the streams of one command. Results go to its standard output, and messages and progress to its
// standard error.
//
// Names of files and machines may come from other people, and a terminal would obey the control characters in them.
// [Table], [Wrap] and [PrintJSON] escape those. Pass a name through [Printable] before printing it in any other way.
package output

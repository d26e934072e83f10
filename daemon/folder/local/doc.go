// Package local stores the state that belongs to one node: each folder's synced tree, path and
// settings, and the queue of proposals. A proposal is written in the same batch as its rows, and is
// durable before it is first sent. The keys are listed in docs/design/formats.md.
//
// A DB is safe for concurrent use, and a Batch is not. Reads see only committed batches. Anyone may
// read a folder's rows, but its engine must serialize all updates.
package local

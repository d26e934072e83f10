// Package archive reads and writes Lockstep backup files.
//
// An archive is a header followed by frames. It is processed sequentially, one
// frame at a time, so it can be streamed through a pipe. Integers are
// little-endian and checksums are CRC-32C.
//
//	header (24 bytes):    "LSBACKUP", version u32, archive ID u64, checksum u32
//	frame (36 + n bytes): "LsB1", kind u8, 3 zero bytes, archive ID u64,
//	                      frame number u64, n u32, payload checksum u32,
//	                      header checksum u32, payload
//
// The payload depends on the kind:
//
//	1 info     Info as JSON
//	2 file     name length u16, name, file size u64, offset u64, up to 1 MiB of data
//	3 objects  whole pack records (see package chunks/pack)
//	4 trailer  Trailer as JSON
//
// The info and file frames appear both before and after the objects. They are
// small, and the objects are useless without them.
//
// A Reader returns only payloads that pass their checksum. It reports the byte
// range of anything else and continues at the next valid frame. The random
// archive ID keeps it from resuming inside another backup that was stored in a
// synced folder.
package archive

// Bench is benchmark support and is not part of the product. It compares Lockstep
// with cp, rsync, Unison, Syncthing, git and restic, where installed, and with the
// lower bound in package floor. Run it on Linux from the repository root:
//
//	go run ./internal/bench -dir /var/tmp -json results.jsonl
//	go run ./internal/bench -dir /var/tmp -json results.jsonl -resume
//	go run ./internal/bench -workloads W1,W4 -tools cp,lockstep -scale 0.01
//	go run ./internal/bench -workloads W2 -tools lockstep,syncthing -fs xfs
//	go run ./internal/bench -report results.jsonl
//
// With -report, bench measures nothing. It draws docs/images/performance.svg and
// prints a Markdown table, using the medians of all runs in the file.
//
// # Workloads
//
//	W1   initial sync of GOROOT/src
//	W2   initial sync of a 1 GiB random file; "CPU until quiet" includes both copies of history
//	W3   one byte inserted at the start of that file
//	W4   latency of creating and overwriting a 4 KiB file
//	W4b  latency of creating such files during W7b
//	W5   rename of a directory with 5,000 files
//	W5b  rename of a directory with 100 files, and of one with 100,000
//	W6   CPU and memory during 30 idle seconds, after 10 to settle
//	W6b  the same with 30 folders of 20 small files
//	W7   time from a restart to the first synced change, with 100,000 files
//	W7b  initial sync of those 100,000 files of 1 KiB
//	W7c  deletion of as many files, as a ratio to their first sync
//	W8   metadata changes committed per second by three voters
//	W9   W1 and W2 with three receivers
//	W10  rollback of 10,000 changed files, with one node and with three
//	W11  1 MiB appended to a 4 GiB file, on XFS
//	W11b the same on ext4
//	W12  a 128 MiB file, and small edits during it, at 50 Mbit/s and 80 ms
//	W12b the same through a relaying member
//	W13  traffic between two idle nodes
//	W13b traffic between twelve idle nodes
//	W14  upload of the W1 data to SeaweedFS, and its restore from there alone
//	W15  the same for the W2 data
//
// These run only if -workloads names them, and once unless -runs is given:
//
//	W16  a million files: first sync, restart, rename, delete and rollback
//	W17  cost of a commit in one cluster of 3, 10, 20 and then 30 nodes
//	W18  two nodes without a quorum, with 2,500 and then 10,000 saves queued
//	W19  W1 and W4 to a guest, as ratios to the same to a member
//	W20  one member delivers a 4 KiB file to 200 guests
//	W21  reading and listing through a mount on the link of W12, beside rclone mount
//	W22  a large file through a relay, as a ratio to the same through a relaying member
//	W22b the memory of a relay with 1,000 idle nodes, which run only its client
//	W23  searches and sorted listings of 100,000 files through the web API, each after a restart
//	W24  the dates and thumbnails of 5,000 photos of 2 megapixels, before and after a restart, and their purge
//	W24b the CPU time of a thumbnail of 12 megapixels, with the daemon's children, over that of vipsthumbnail, which it needs
//	W25  edits and 500 small files with 25 ms added to each flush, beside Syncthing; needs strace
//	W26  the same, and a 128 MiB file, at 20 Mbit/s and 600 ms instead
//	W27  the requests of a sync by nextcloudcmd, with nothing to do and after one edit, with 1,000 and 100,000 files
//	W28  a first upload of 5,000 files of 4 KiB by nextcloudcmd, as a ratio to rclone copy to "rclone serve webdav"
//	W28b six writers that each PUT 1,000 files of 4 KiB: the flushes and CPU time of a PUT; needs rclone and strace
//	W29  the Photos page's first screen and a jump, with 100,000 photos as a ratio to 1,000, and its memory; needs chromium
//	W29b edits while a server makes thumbnails, as a ratio to edits afterwards
//	W30  a server with 100 people and 300 apps: its CPU time while they poll, and one person's saves while 20 import
//	W30b the same with a backup in a directory
//	W31  2 GiB through a server with a disk of 512 MiB into a bucket, as a ratio to rclone copy; needs root, weed and rclone
//
// # Method
//
// All nodes share one machine. Runs use fresh directories and alternate between
// tools, except that W8, W11 and W11b do all of a tool's runs together. The table shows
// the median, the range and the ratio to the floor, or to cp where there is no
// floor. The floor of W11 is the time to hash the file, which is measured along
// with cp. Slow third-party tools get fewer runs (see -patience), and one that did
// not finish gets no more.
// The tool_*.go files describe each tool's settings.
//
// Completion is determined from the disks, never by asking a tool. Bench polls one
// path every 2 ms until all have matched, waits for the tool to become quiet, and
// then compares file types, modes, mtimes and contents. A mismatch fails the run.
// W4 and W7 instead read a single file every 0.2 ms. The metrics are:
//
//   - Wall time, up to the newest ctime in the verified tree, which can be one
//     kernel tick early. For one-shot tools it ends when the tool and "sync -f" exit.
//   - CPU time of all nodes and their children, excluding kernel writeback. It is
//     reported until arrival and until the tool is quiet, meaning that it has used
//     under 2% of a core per node for a second.
//   - Peak RSS of the largest process.
//   - Bytes on the loopback device in both directions, including headers.
//
// W14 and W15 time the commands instead, and then compare the restored tree. They
// need weed on PATH, and do not count the CPU time or memory of that server.
//
// W4b creates a file every 97 ms, whether or not the earlier ones have arrived.
// It does so for four idle seconds, and then until the large tree has arrived.
//
// W16 compares the CPU time per file of its first sync with the median of three
// first syncs of 10,000 files. Each phase resets the peak RSS, counts until the
// nodes are quiet, and may take 30 minutes. The deletion includes the local rm -r
// and "lockstep folder allow". The rollback ends when both disks are complete.
//
// W7c is the first sync and the deletion of W16 with 100,000 files.
//
// W17 creates 50 files on a follower, one at a time, and subtracts the rates of an
// idle period. It reads the leader's bytes from its TCP sockets with ss. They
// include any content that the leader serves, and exclude TCP and IP headers.
//
// W18 stops the only voter, and the other two nodes each make half of the saves. It
// compares an edit with one made earlier with a quorum. It then times the queues from
// the first new revision until their nodes report them empty. If draining takes linear
// time, a save costs the same at both sizes. The peak RSS covers the whole run so far.
//
// W19 uses one pair of nodes after the other, and even runs start with the guest. The
// guest may write, and trusts the owner so that it gets executable bits. Its daemon and
// child process count as one node, whose peak RSS is the sum of their peaks.
//
// W20 shares a folder of 1,000 files and then creates 20 more, one at a time. Its guests
// run inside bench and store nothing: each follows the feed and downloads the new files.
// An edit ends when the last has its content. Bytes are counted as in W17, but idle rates
// are not subtracted. The member's peak RSS covers the whole run.
//
// W21 needs FUSE and rclone, which mounts "rclone serve webdav" of the same directory, with and
// without its cache. The time to the first byte is the median for five files of 64 MiB, divided by
// the round-trip time, so it includes the transfer of the first chunk. The listing reads the
// attributes of 100,000 files in one directory.
//
// W27 and W28 need nextcloudcmd and rclone. W27 counts at a proxy, and includes the requests with
// which nextcloudcmd starts. In W28, each client sends six files at once. By default, rclone leaves
// 10 ms between requests, which then decides its time, so W28 also runs it "unpaced", against both
// servers. rclone's server neither flushes the files nor keeps history.
//
// W30 makes the requests of Nextcloud's desktop client from inside bench, without TLS. Each person
// has a folder with 20 files, and all share one more. Each app asks for the root's ETag every 30
// seconds, and for the status, capabilities and user every minute. An import is 300 files of 16 KiB
// and two of 30 MiB in chunks, six at a time. The timed saves are of 16 KiB, 100 ms apart.
//
// As root, bench uses private network, mount and PID namespaces and a journaled
// ext4 image below -dir. Otherwise it works directly in -dir and omits W11, W13,
// W13b and the loopback byte counts.
package main

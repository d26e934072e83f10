// Package status reports the state of a running node. It implements the status,
// why, wait, events and doctor requests of the control API.
//
//   - ClusterReporter describes the members and the quorum.
//   - Reporter describes the node and its folders, and explains single paths.
//   - Observer turns state changes into events and wakes long-polling requests.
//   - ConnectionLog logs changes to the connections and the quorum.
//   - Waiter blocks until folders are in sync.
//   - Diagnostics collects the facts for package doctor.
//   - Notices, Interruptions, DiskErrors and RunRecord track recent incidents.
//
// Syncing never waits for this package. Other components signal a change without
// blocking, and the Observer derives events by comparing snapshots. Changes in
// quick succession may therefore be merged into one event.
//
// States are reported as codes from package reason, which clients render as
// text. The components are safe for concurrent use, except for RunRecord.
package status

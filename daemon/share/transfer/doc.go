// Package transfer moves file content between a guest and the owner's cluster.
//
// A member (one of the owner's machines) serves reads with a [Source], and takes saves with a [Receiver]. A guest
// reads with a [Puller], and saves with an [Uploader].
//
// A member never looks content up by a hash that a guest has sent, because the guest could then obtain files outside
// its share by guessing hashes. A guest must either name a version that it may see, or supply the bytes.
package transfer

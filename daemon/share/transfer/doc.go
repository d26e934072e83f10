// Package transfer moves file content between a guest and the owner's cluster.
//
// A member serves reads with a [Source], and takes saves with a [Receiver]. A guest reads with a [Puller], and
// saves with an [Uploader]. No hash that a guest sends ever selects content: it names a version that it can
// see, or supplies the bytes.
package transfer

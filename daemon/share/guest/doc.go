// Package guest is the part of a node that syncs a folder which someone else shares.
//
// Each accepted share has a node of its own, with its own home directory and key. That node is the only
// member of a private cluster and accepts no connections. Its one folder is a mirror: the [Link] follows
// the owner's feed into it, and the [Sender] takes the folder's queued saves to the owner before they
// are proposed locally. The ordinary engine, history and status run on top of that, and [API] offers the
// operations that make sense for a guest.
//
// The owner is not trusted. Whatever it sends can at worst stop this one share.
package guest

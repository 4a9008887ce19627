// Package image contains the metadata of a cluster at one point of the metadata log.
//
// # Purpose
//
// An [Image] contains everything that controllers and brokers agree on at one metadata offset: topics, partitions,
// registrations, configuration, features, producer ids, pending deletions, ACLs, credentials, quotas, and the indexes
// that decisions need. A new image is made only with a [Delta]: fork an image, replay records, seal the result.
//
// # Usage
//
//	d := im.Fork()
//	for i, r := range records {
//		if err := d.Replay(base+image.MetadataOffset(i), r); err != nil { … } // the log is damaged
//	}
//	next := d.Seal(last, chain)
//
// [Image.Records] returns the image as records for a snapshot. Replaying them into the Delta of [Load] gives an equal
// image. [LocalChanges] returns the differences between two images for one broker, [Diff] all differences.
//
// # Guarantees
//
// An image never changes. A fork takes constant time. A change copies only the affected pages, and never changes a page
// that another image or delta can reach. The result of a replay depends only on the records: a replay elects no
// leaders, and uses no clock and no randomness. So the same records give the same image on every node. Indexes always
// contain what a full scan would find. Equal images have equal fingerprints, records and JSON.
//
// # Goroutines
//
// The package starts none. Any number of goroutines may read and fork an Image. A Delta belongs to one goroutine.
package image

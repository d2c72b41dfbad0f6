// Package baseimage downloads the base images of VMs into a host's storage pool, once per host and
// image.
//
// An image is downloaded in the background, streamed through the operator into a volume, verified
// and then published. A published image is never written again, because the disks of running VMs
// are overlays on it.
//
// # Volumes
//
// libvirt cannot rename volumes, so a download publishes its image by creating a second volume:
//
//	<prefix><sha256>.<start>.<random>.<format>        the data
//	<prefix><sha256>.<start>.<random>.<format>.ready  the marker
//
// <start> is when the download began, in Unix seconds with twelve digits. <random> is eight hexadecimal
// digits, and <format> is qcow2 or raw. A data volume is used only if its marker exists, and the marker
// is created after the length, checksum and format have been verified. The marker's capacity is the
// image's virtual size in bytes, so later processes need not read the image. The marker is sparse and
// takes no space. A marker that has no data volume or no capacity is ignored.
//
// # Several processes
//
//   - If several copies of an image are published, the copy whose name sorts first is used. No
//     published copy is ever deleted, because an overlay may already be based on it.
//   - A download looks for a published copy when it starts and again just before it publishes. If
//     it finds one, it deletes its own copy. Two downloads that publish at the same instant leave a
//     spare copy, which wastes space but harms no VM.
//   - A data volume without a marker was either left by an interrupted download or is being written
//     by another process. Only its age tells the two cases apart. No download publishes later than
//     two hours after its start (Whole), and the next download of the same checksum deletes a data
//     volume without a marker once it is three hours old (Abandoned). The hour in between allows
//     for clock skew. If a writer were paused for longer and then resumed, its marker would have no
//     data volume and would be ignored.
//   - A process remembers the volumes that it failed to delete, and deletes them when it retries
//     the download. No new download starts while the pool holds eight (Unfinished) unpublished
//     copies of the checksum that are not yet abandoned, so that a process that crashes during
//     every download cannot fill the pool.
//   - If the request to create a marker was sent but got no response, the copy may already be in
//     use. It is not deleted, and the retry publishes it without downloading it again.
//
// Deleting a marker by hand makes its data volume count as abandoned, although overlays may still
// need it.
//
// # Rejected images
//
// The checksum shows that the image is the one that the administrator intended, not that it is
// harmless. A qcow2 image is rejected if it refers to other files (a backing file or an external
// data file), is encrypted, is marked corrupt, or has features that this package does not know. A
// raw image that starts with a qcow2 header is rejected too, because a tool that probes the format
// would follow its backing file. The header is checked before any volume is created.
package baseimage

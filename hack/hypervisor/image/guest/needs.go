package guest

import "github.com/egress-proxies/egress-proxies-operator/hack/needs"

// grubFolder holds the parts of GRUB for BIOS, which is the firmware that QEMU provides.
const grubFolder = "/usr/lib/grub/i386-pc"

// Needs lists what Ensure requires to build the image.
var Needs = []needs.Need{
	{Program: "unshare", Package: "util-linux"},
	{Program: "mmdebstrap", Package: "mmdebstrap"},
	{Program: "mke2fs", Package: "e2fsprogs"},
	{Program: "grub-mkimage", Package: "grub-common"},
	{Program: grubFolder + "/boot.img", Package: "grub-pc-bin"},
	{Program: grubFolder + "/linux.mod", Package: "grub-pc-bin"},
	{Program: "qemu-img", Package: "qemu-utils"},
}

package guest

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"fmt"
	"io/fs"
	"strings"
)

// Nameserver is the address of the guests' DNS server. hack/hypervisor adds it to the host.
const Nameserver = "10.77.0.53"

// suite is the release of Debian that guests run.
const suite = "bookworm"

// packages are installed in guests in addition to Debian's essential packages.
var packages = []string{
	"linux-image-cloud-amd64", "busybox-static", "kmod", "cpio", // to boot
	"systemd-sysv", "udev", "dbus", "netbase", "iproute2",
	"cloud-init", "qemu-guest-agent", "squid", "openssl", "nftables", // what the sample installs
}

// options are the mmdebstrap options that belong to the recipe. Settings from this machine's apt
// are added to them.
var options = []string{
	"--variant=essential", "--format=directory",
	"--aptopt=Apt::Install-Recommends \"false\"",
	"--dpkgopt=force-unsafe-io",
	"--dpkgopt=path-exclude=/usr/share/doc/*", "--dpkgopt=path-exclude=/usr/share/man/*",
	"--dpkgopt=path-exclude=/usr/share/locale/*", "--dpkgopt=path-exclude=/usr/share/info/*",
	// The guest uses a custom initrd.
	"--dpkgopt=path-exclude=/etc/kernel/postinst.d/initramfs-tools",
}

// files are copied into a guest. The directory "after" holds its configuration, the script "finish"
// runs inside it during the build, "init" is the initrd's init script, and "grub.cfg" configures
// the boot loader.
//
//go:embed all:files
var files embed.FS

// Recipe returns a hash of the inputs of the image: the names of the packages, the embedded files
// and the build settings. It does not cover the packages' versions.
func Recipe() (string, error) {
	sum := sha256.New()
	fmt.Fprintln(sum, suite, Nameserver, diskSize, strings.Join(packages, " "), strings.Join(options, " "), strings.Join(modules, " "), strings.Join(makeFilesystem("", ""), " "))
	err := fs.WalkDir(files, "files", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := files.ReadFile(path)
		fmt.Fprintf(sum, "%s %d\n%s", path, len(data), data)
		return err
	})
	return hex.EncodeToString(sum.Sum(nil))[:12], err
}

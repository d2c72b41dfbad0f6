// Package host runs libvirt hosts as local processes. Each host consists of virtlogd, libvirtd and
// sshd. They must run in private Linux namespaces, because their addresses, ports and paths are fixed.
package host

import (
	"fmt"
	"maps"
	"path/filepath"
)

const (
	// private is a directory in the namespaces' /run. Unlike with a temporary directory, only root
	// can write to its parents, which sshd requires for keys.
	private = "/run/hypervisor"
	// programs is the directory of ControlProgram and the kvm-on-N scripts. It is in the command's
	// PATH.
	programs      = private + "/bin"
	controlSocket = private + "/control.sock"

	runLibvirt = "/run/libvirt"
	socketName = "libvirt-sock"
	// images is the directory of the storage pool.
	images = "/var/lib/libvirt/images"
)

// Config describes the hosts and the command to run. All paths are absolute.
type Config struct {
	// Dir is an empty directory for the guests' disks. All other state is in memory.
	Dir string
	// Logs is the directory for one log file per component, and for each host's libvirt logs.
	Logs string
	// Hosts is the number of hosts.
	Hosts int
	// Image is the path of a guest disk image, and ImageSHA256 is its checksum. Both may be empty.
	Image, ImageSHA256 string
	// Command is the program to run against the hosts, with its arguments.
	Command []string
}

// ReplacedFolders maps each fixed path that libvirt uses onto the directory that must be mounted
// there. These directories are the first host's. The processes of other hosts mount their own over
// them.
func (c Config) ReplacedFolders() map[string]string {
	folders := maps.Clone(c.host(1).folders())
	delete(folders, runLibvirt) // the sandbox already has a private /run
	return folders
}

// hosts returns all hosts in order.
func (c Config) hosts() []host {
	var hosts []host
	for n := range c.Hosts {
		hosts = append(hosts, c.host(n+1))
	}
	return hosts
}

func (c Config) host(n int) host {
	h := host{number: n, images: filepath.Join(c.Dir, fmt.Sprintf("images%d", n)), logs: c.Logs}
	if n > 1 {
		h.suffix = fmt.Sprintf("-%d", n)
	}
	return h
}

// host is one libvirt host.
type host struct {
	number int
	suffix string // ends the names of its components; empty for the first host
	images string // the directory of its storage pool, which is on disk for the space
	logs   string
}

// folders maps the fixed paths that libvirt uses onto this host's directories. The state is kept in
// memory, because libvirt syncs each of its files, which takes seconds while images are being
// written to the same disk.
func (h host) folders() map[string]string {
	return map[string]string{
		"/etc/libvirt":       h.privatePath("etc"),
		"/var/lib/libvirt":   h.privatePath("lib"),
		images:               h.images,
		"/var/cache/libvirt": h.privatePath("cache"),
		"/var/log/libvirt":   filepath.Join(h.logs, "libvirt"+h.suffix),
		runLibvirt:           h.privatePath("run"),
	}
}

// name returns the hostname.
func (h host) name() string { return fmt.Sprintf("host%d", h.number) }

// socket returns the path at which every process in the namespaces can reach this host's libvirtd.
func (h host) socket() string {
	if h.number == 1 {
		return filepath.Join(runLibvirt, socketName)
	}
	return filepath.Join(h.folders()[runLibvirt], socketName)
}

// uri returns the URI with which virsh connects to this host.
func (h host) uri() string { return "qemu:///system?socket=" + h.socket() }

// etc returns the path at which this program can write one of the host's libvirt configuration files.
func (h host) etc(name string) string { return filepath.Join(h.folders()["/etc/libvirt"], name) }

// privatePath returns the path of a file or directory that belongs to this host. Only root can
// reach it, unless it is also mounted elsewhere.
func (h host) privatePath(name string) string { return filepath.Join(private, h.name(), name) }

// Command hypervisor runs a command against a real, temporary libvirt hypervisor, and then removes
// the hypervisor:
//
//	go run ./hack/hypervisor [flags] -- COMMAND ARGS…
//
// It needs root on Linux and the Debian packages that hack/hypervisor/install installs. libvirtd,
// virtlogd, dnsmasq, sshd and QEMU run in private Linux namespaces, with temporary directories
// mounted over their usual paths. They therefore neither see nor change a libvirt that is installed
// on this machine. The command runs in the same namespaces, and gets these environment variables:
//
//	E2E_KVM_ADDRESS            the address of sshd, as 127.0.0.1:PORT
//	E2E_KVM_USER, E2E_KVM_KEY_FILE, E2E_KVM_KNOWN_HOSTS_FILE
//	E2E_KVM_SOCKET             the path of libvirtd's socket as that user sees it, for SSH forwarding
//	E2E_KVM_URI                the URI for virsh, without SSH
//	E2E_KVM_POOL               the name of a directory storage pool
//	E2E_KVM_NETWORK            the name of a NAT network with DHCP
//	E2E_KVM_GATEWAY            the host's address on that network
//	E2E_KVM_IMAGE, E2E_KVM_IMAGE_SHA256   the file given with -image, if any, and its checksum
//	E2E_KVM_NAMESERVER         the address of the guests' DNS server
//	E2E_KVM_CONTROL            the socket of hack/cluster/control, to stop, kill, start,
//	                           pause and resume components
//	E2E_LOGS                   the directory of the components' logs, with the domains' logs in libvirt/qemu
//
// The flag -hosts 2 adds a second host, which shares only the kernel, the network stack and the log
// directory with the first. Its variables end with _2. The components are named virtlogd, libvirtd and
// sshd, with the suffix -2 on the second host. In a shell, control them with commands such as
// `kvm-control kill libvirtd`, and run a command on the second host with `kvm-on-2 COMMAND`. Killing
// libvirtd leaves domains running. Killing sshd closes its connections, but stopping it does not.
//
// Guests can reach every address of the host, including any that the command adds, as with
// `ip addr add 198.51.100.10/32 dev lo`. They send DNS queries to E2E_KVM_NAMESERVER, directly or
// through the network's gateway. No server listens there unless the command starts one. External
// networks are unreachable.
//
// The command must test for itself whether KVM works, because /dev/kvm can exist without being
// usable. The domain type qemu always works.
//
// To explore it with a guest image, open a shell in it:
//
//	go run ./hack/hypervisor -image $(go run ./hack/hypervisor/image) -- bash
//
// In that shell, serve E2E_KVM_IMAGE over HTTP, and give each Proxy a healthCheck.url of your own.
// The guest runs only a few cloud-init modules, including write_files and runcmd, which is enough
// for the shipped template.
//
// It exits with the command's exit code, with 2 for a missing prerequisite or wrong usage, or with
// 1 if the hypervisor fails to start.
package main

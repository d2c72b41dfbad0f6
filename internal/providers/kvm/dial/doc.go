// Package dial connects to a host's libvirt daemon, either through the local unix socket or over
// SSH. With SSH, the server forwards a channel to the socket on the host
// (direct-streamlocal@openssh.com), so no program is run on the host.
//
//   - The host key is verified against a known_hosts file. A host that does not present a listed
//     key is sent neither the user name nor a signature. Unknown keys are never added to the file.
//   - The user authenticates only with a private key from a file. SHA-1 signatures are never used.
//   - Every Dial reads both files again, so keys can be rotated without a restart. Established
//     connections are not affected.
//   - Dial returns when its context ends, and then leaves no goroutine or socket behind.
//   - A connection closes itself when the host stops responding; see keepalive.go.
//
// # Host
//
// The SSH server must enable AllowStreamLocalForwarding (OpenSSH's default) for a user that may use
// libvirt's socket. To restrict an account to that socket, put
// `restrict,port-forwarding,permitopen="[/var/run/libvirt/libvirt-sock]:*"` before its key in
// authorized_keys. Without permitopen, the account could also reach every port of the host.
//
// # Known hosts
//
// The file has OpenSSH's format, including hashed names, [host]:port, wildcards, @cert-authority
// and @revoked. A name is looked up as written in the address, and then in lower case. If the file
// lists only some key types for a host, only those types are negotiated. A @revoked line applies to
// all hosts, whichever host it names. As in OpenSSH, a malformed line is skipped. A malformed line
// with an @ marker is an error, however, so that a typo cannot make a revoked key acceptable.
package dial

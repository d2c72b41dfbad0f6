// Package session keeps one connection to the libvirt daemon of each host and makes calls on it.
//
// libvirt's protocol cannot cancel a call. When a caller's context ends, the call therefore keeps
// running in the background, and other calls on the same connection are not affected. An
// unresponsive host is detected with a cheap keepalive call. Its connection is then closed, which
// fails all pending calls. Hosts share no state, so one host cannot affect another.
package session

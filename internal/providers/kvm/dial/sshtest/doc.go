// Package sshtest provides an in-process SSH server for tests. The server listens on 127.0.0.1,
// authenticates users by public key, and forwards direct-streamlocal@openssh.com channels to a unix
// socket. A Fault makes it fail in a chosen way.
package sshtest

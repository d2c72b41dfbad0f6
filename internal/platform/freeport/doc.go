// Package freeport reserves a TCP port for a child process that will listen on it later.
package freeport

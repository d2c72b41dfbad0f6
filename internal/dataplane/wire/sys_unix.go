//go:build unix

package wire

// rawIO says that a socket can be read and written without blocking.
const rawIO = true

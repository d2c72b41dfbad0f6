//go:build unix

package through

// SystemRoots are the files in which Linux distributions and macOS keep the public roots.
func SystemRoots() []string {
	return []string{
		"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
		"/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem",
	}
}

const systemWgetrc = "/etc/wgetrc"

func builtInRoots() []string { return nil }

//go:build linux

package host

import (
	"os"
	"path/filepath"

	"github.com/egress-proxies/egress-proxies-operator/hack/isolation"
)

// mountUnlockedShadow mounts a copy of /etc/shadow in which root is not locked over the original.
// It does nothing if root is not locked.
func mountUnlockedShadow() error {
	const file = "/etc/shadow"
	shadow, err := os.ReadFile(file)
	if err != nil {
		return err
	}

	unlocked := unlockRoot(string(shadow))
	if unlocked == "" {
		return nil
	}

	ours := filepath.Join(private, "shadow")
	if err := os.WriteFile(ours, []byte(unlocked), 0o600); err != nil {
		return err
	}
	return isolation.Bind(ours, file)
}

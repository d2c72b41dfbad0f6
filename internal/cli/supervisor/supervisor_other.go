//go:build !linux

package supervisor

import (
	"errors"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// Spawn fails, because only Linux lets a process adopt orphans and catch connections.
func Spawn(output.Streams, bool) (*Supervisor, error) {
	return nil, errors.New("that works only on Linux")
}

// Main fails, because nothing starts it.
func Main([]string) int { return 2 }

func terminateTree(int) {}

//go:build !linux

package catch

import (
	"context"
	"errors"
)

func (c *Catcher) install(context.Context) error { return errors.New("that works only on Linux") }

type nestedRuns struct{}

// IsCaught reports whether an outer run catches the connections of this process.
func IsCaught() bool { return false }

// AnnounceGateway does nothing, because no outer run catches.
func AnnounceGateway() {}

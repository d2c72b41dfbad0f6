//go:build !linux

package catch

import (
	"context"
	"errors"
)

func (c *Catcher) install(context.Context) error { return errors.New("that works only on Linux") }

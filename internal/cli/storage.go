package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// recentLoss is how long a loss of the lease store's content is worth mentioning.
const recentLoss = 15 * time.Minute

// storage is what is wrong with the lease store, and with the disk of epx up.
type storage struct {
	problems []string
	// failing says that changes are not being saved.
	failing bool
}

func (a *app) storage(ctx context.Context, c *api) (s storage, err error) {
	status, err := c.Status(ctx)
	if err != nil && !errors.Is(err, client.ErrNotFound) { // An operator of the first release has no status.
		return s, err
	}
	switch store := status.LeaseStore; {
	case store == nil:
	case !store.Available:
		s.failing = true
		s.problems = append(s.problems, "the lease store is failing, so capped proxies cannot be leased and a restart would lose recent "+
			"sessions and cooldowns; "+a.self()+" logs operator shows the error")
	case time.Since(store.LostAt) < recentLoss:
		s.problems = append(s.problems, fmt.Sprintf("the lease store was found damaged or empty at %s, so earlier leases, sessions and cooldowns may be lost",
			store.LostAt.Local().Format(time.TimeOnly)))
	}
	if err := a.checkSpace(); err != nil {
		s.problems = append(s.problems, err.Error())
	}
	return s, nil
}

// checkSpace returns an error if commands are meant for an epx up whose disk is nearly full.
func (a *app) checkSpace() error {
	if dir, up, _ := a.local(); up != nil {
		return dir.CheckSpace()
	}
	return nil
}

// withSpace adds a lack of disk space to err, because the programs that fail from it rarely say so.
func (a *app) withSpace(err error) error {
	return errors.Join(err, a.checkSpace())
}

func (d *doctor) checkStorage(ctx context.Context) (string, error) {
	s, err := d.storage(ctx, d.client)
	switch {
	case err != nil:
		return "", err
	case s.failing:
		return "", errors.New(strings.Join(s.problems, "; "))
	case len(s.problems) > 0:
		return "", warningError{errors.New(strings.Join(s.problems, "; "))}
	}
	return "no problem with the lease store", nil
}

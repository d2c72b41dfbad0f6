package pagewatch

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/runs"
)

// maxShares bounds the epx runs that are tracked for one group. It is more than a principal can
// have at once, so only a run that has ended is likely to be dropped.
const maxShares = 128

// shares says, for each epx run command, how many responses of one group of similar responses it
// has counted as pages. The command with the most recent response comes last.
type shares []share

type share struct {
	run       *runs.Run
	responses int64
}

// add adds responses, which can be negative, to the count of the epx run command run. It does
// nothing if run is nil.
func (s *shares) add(run *runs.Run, responses int64) {
	if run == nil {
		return
	}

	if i := slices.IndexFunc(*s, func(known share) bool { return known.run == run }); i >= 0 {
		responses += (*s)[i].responses
		*s = slices.Delete(*s, i, i+1)
	}

	if len(*s) == maxShares {
		*s = slices.Delete(*s, 0, 1)
	}
	if responses > 0 {
		*s = append(*s, share{run: run, responses: responses})
	}
}

// revoke tells each epx run command in s that the responses which it counted as pages were copies
// of the given block page, and forgets those responses.
func (s *shares) revoke(page *losses.UnknownPage) {
	for _, share := range *s {
		share.run.Revoke(losses.Copies{UnknownPage: *page, Responses: share.responses})
	}
	*s = nil
}

// restore tells each epx run command in s that the responses which it counted as copies of the
// given block page were real pages after all.
func (s *shares) restore(page *losses.UnknownPage) {
	for _, share := range *s {
		share.run.Revoke(losses.Copies{UnknownPage: *page, Responses: -share.responses})
	}
}

package local

import (
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// callTimeout limits each provider call. It is short because no call leaves this host.
const callTimeout = 5 * time.Second

var instanceName = regexp.MustCompile(`^proxy-[a-z2-7]{16}$`)

// Provider runs egress-proxy processes. It is safe for concurrent use, even by several operator
// processes that share a state directory.
type Provider struct {
	name string
	host string
	dir  string
	// folder is the state directory, opened when the provider was created. Files are accessed
	// through this handle and not by path.
	folder      *os.Root
	config      Config
	pool        []slotRange
	owner       provider.Owner
	window      provider.Window
	inspections inspections
	history     history
	// onStep is a test hook that is called between the side effects of a call. It is nil in production.
	onStep func(step string)
}

var (
	_ provider.Provider          = (*Provider)(nil)
	_ provider.CredentialUpdater = (*Provider)(nil)
	_ provider.Targeter          = (*Provider)(nil)
	_ provider.Checker           = (*Provider)(nil)
	_ io.Closer                  = (*Provider)(nil)
)

// New returns a local provider for the configuration in opts, and creates the state directory if
// necessary. It fails only on configuration errors.
func New(_ context.Context, opts provider.Options) (provider.Provider, error) {
	c, pool, err := decode(opts.Block)
	if err != nil {
		return nil, err
	}

	folder, err := openFolder(c.StateDir)
	if err != nil {
		return nil, opts.Block.Errorf("stateDir", "%v", err)
	}

	w := opts.Window
	// Only operators on this host can create an instance here, so there is no clock skew to allow
	// for. That shortens the wait before a recently requested instance can be confirmed as deleted.
	w.CallTimeout, w.Skew = min(w.CallTimeout, callTimeout), 0
	return &Provider{
		name: opts.Name, host: c.Host, dir: c.StateDir, folder: folder, config: c,
		pool: pool, owner: opts.Owner, window: w,
	}, nil
}

// openFolder opens the state directory, and creates it if it is missing. It rejects a world-writable
// directory, because anyone who can write there controls what the operator runs and stops.
func openFolder(dir string) (*os.Root, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	folder, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}

	info, err := folder.Stat(".")
	if err == nil && info.Mode().Perm()&0o002 != 0 {
		err = fmt.Errorf("mode %04o makes it world-writable; want 0700", info.Mode().Perm())
	}

	if err != nil {
		_ = folder.Close()
		return nil, err
	}
	return folder, nil
}

// Close closes the state directory, after which calls fail. The proxy processes keep running.
func (p *Provider) Close() error { return p.folder.Close() }

func (p *Provider) step(name string) {
	if p.onStep != nil {
		p.onStep(name)
	}
}

// Target returns the host's name for every instance, because the host is this provider's only
// failure domain.
func (p *Provider) Target(provider.Ref) string { return p.host }

// Plan checks req and returns hosts/<host>/processes/<name>.
func (p *Provider) Plan(ctx context.Context, req provider.CreateRequest) (string, error) {
	if err := ctx.Err(); err != nil {
		return "", p.fail("plan", "", err)
	}
	if err := p.check("plan", "", req); err != nil {
		return "", err
	}
	return p.id(req.Name), nil
}

func (p *Provider) id(name string) string { return "hosts/" + p.host + "/processes/" + name }

// nameOf returns the instance name in id, or ErrPermanent with reason ScopeMismatch.
func (p *Provider) nameOf(op, id string) (string, error) {
	name, ok := strings.CutPrefix(id, "hosts/"+p.host+"/processes/")
	if !ok || !instanceName.MatchString(name) {
		return "", provider.Wrap(provider.ErrPermanent, op, p.name, id,
			fmt.Errorf("the ID does not belong to host %q", p.host)).WithReason(provider.ReasonScopeMismatch)
	}
	return name, nil
}

// bound returns a context that ends after the provider's call timeout.
func (p *Provider) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, p.window.CallTimeout)
}

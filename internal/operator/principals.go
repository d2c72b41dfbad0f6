package operator

import (
	"errors"
	"fmt"
	"net/url"

	"github.com/egress-proxies/egress-proxies-operator/internal/controller/teams"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server/tokenfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

const (
	// minTeamsKey is the least length of TEAMS_KEY. A team can test guesses of it against its own token.
	minTeamsKey = 32
	// rootsFile has the public roots in the operator's image.
	rootsFile = "/etc/ssl/certs/ca-certificates.crt"
	// maxRootsBytes leaves room for the other certificates in a ConfigMap, which holds 1 MiB.
	maxRootsBytes = 768 << 10
)

func (o *Options) validateTeams() error {
	switch {
	case o.teamsFile == "":
		return nil
	case o.gatewayToken == "" || o.gatewayURL == "":
		return errors.New("--teams-file needs a gateway; set GATEWAY_TOKEN and --gateway-url")
	case len(o.teamsKey) < minTeamsKey:
		return fmt.Errorf("--teams-file needs TEAMS_KEY with at least %d random characters", minTeamsKey)
	case o.teamsKey == o.gatewayToken || o.teamsKey == o.discoveryToken:
		return errors.New("TEAMS_KEY must differ from GATEWAY_TOKEN and DISCOVERY_TOKEN")
	}
	return nil
}

// principals holds the API's clients, apart from that of DISCOVERY_TOKEN.
type principals struct {
	// file is nil without --token-file.
	file *tokenfile.Tokens
	// roster is nil without --teams-file. It includes the principals of file.
	roster *teams.Roster
	// roots are the public roots for the teams.
	roots []byte
}

func (a *app) principals() (p principals, err error) {
	o, log := a.o, a.mgr.GetLogger()
	if o.tokenFile != "" {
		if p.file, err = tokenfile.Load(o.tokenFile, o.discoveryToken, a.clock, log.WithName("tokens")); err != nil {
			return p, fmt.Errorf("--token-file: %w", err)
		}
	}
	if o.teamsFile == "" {
		return p, nil
	}

	if p.roots, err = filewatch.Read(rootsFile, maxRootsBytes); err != nil {
		return p, fmt.Errorf("--teams-file: reading the public roots: %w", err)
	}
	if p.roster, err = teams.Load(teams.RosterOptions{
		Path: o.teamsFile, Key: o.teamsKey, Others: p.tokens(), Clock: a.clock, Log: log.WithName("teams"),
	}); err != nil {
		return p, fmt.Errorf("--teams-file: %w", err)
	}
	return p, nil
}

// tokens returns an untyped nil if there are no principals, because an interface that holds a nil
// pointer is not nil.
func (p principals) tokens() server.Tokens {
	switch {
	case p.roster != nil:
		return p.roster
	case p.file != nil:
		return p.file
	}
	return nil
}

// accepted reports whether the latest content of both files is in use.
func (p principals) accepted() bool {
	return (p.file == nil || p.file.Accepted()) && (p.roster == nil || p.roster.Accepted())
}

// addPrincipals registers the reloaders of both files, and the publisher of the teams' objects.
func (a *app) addPrincipals(p principals) error {
	if p.file != nil {
		if err := a.mgr.Add(p.file); err != nil {
			return err
		}
	}
	if p.roster == nil {
		return nil
	}

	gateway, err := url.Parse(a.o.gatewayURL)
	if err != nil {
		return err
	}
	publisher := &teams.Publisher{
		Roster: p.roster, Live: a.mgr.GetAPIReader(), Writer: a.mgr.GetClient(),
		Gateway: gateway, GatewayToken: a.o.gatewayToken, Roots: p.roots,
		Clock: a.clock, Log: a.mgr.GetLogger().WithName("teams"),
	}
	if ca := a.files.inspection.Authority; ca != nil {
		publisher.InspectionCA = func() []byte { return ca().PEM() }
	}
	return add(a.mgr, p.roster, fenced(a.leadership, publisher))
}

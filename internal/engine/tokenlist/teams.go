package tokenlist

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

const (
	maxTeams   = 200
	maxNoProxy = 100
)

// Teams is the content of the teams file.
type Teams struct {
	// ObjectName is the name of the Secret and of the ConfigMap in each team's namespace.
	ObjectName string
	// API is the URL at which the teams reach the API.
	API *url.URL
	// APICAFile, unless it is empty, is the path of the certificates that verify the API.
	APICAFile string
	Entries   []Team
}

// Team is a principal whose token the operator derives, and keeps in a namespace.
type Team struct {
	Principal
	// Namespace is where the team's crawlers run.
	Namespace string
	// Generation counts the team's tokens, from 1.
	Generation int32
	// Inspect says that the team's proxy variables ask for inspection, if the operator has a CA.
	Inspect bool
	// NoProxy are the team's own entries for NO_PROXY.
	NoProxy []string
}

// Token derives the team's token from the operator's key. Running crawlers hold the result, so the
// derivation must never change. It leaves out the permissions, so that changing them cuts no crawl.
func (t Team) Token(key string) string {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write(fmt.Appendf(nil, "team token/%s/%s/%d", t.Namespace, t.Name, t.Generation))
	return hex.EncodeToString(mac.Sum(nil))
}

// teamEntry is a team as it is written in the teams file.
type teamEntry struct {
	Namespace   string                         `json:"namespace"`
	Name        string                         `json:"name"`
	Generation  *int32                         `json:"generation"`
	Namespaces  restriction[[]string]          `json:"namespaces"`
	Selector    restriction[map[string]string] `json:"selector"`
	Hosts       restriction[hosts]             `json:"hosts"`
	Observer    bool                           `json:"observer"`
	GatewayOnly *bool                          `json:"gatewayOnly"`
	Inspect     *bool                          `json:"inspect"`
	NoProxy     []string                       `json:"noProxy"`
}

// ParseTeams reads the content of a teams file. If only some entries are invalid, it returns the
// others along with the error.
func ParseTeams(data []byte) (Teams, error) {
	var file struct {
		ObjectName string      `json:"objectName"`
		API        string      `json:"api"`
		APICAFile  string      `json:"apiCAFile"`
		Teams      []teamEntry `json:"teams"`
	}
	root, err := decode(data, &file)
	if err != nil {
		return Teams{}, err
	}

	api, err := url.Parse(file.API)
	switch {
	case file.Teams == nil: // The file may be truncated.
		return Teams{}, errors.New(`teams: 0 entries; to have none, write "teams: []"`)
	case len(file.Teams) > maxTeams:
		return Teams{}, fmt.Errorf("teams: %d entries, but at most %d are allowed", len(file.Teams), maxTeams)
	case len(validation.IsDNS1123Subdomain(file.ObjectName)) > 0:
		return Teams{}, errors.New("objectName: must be a valid name for a Secret")
	case err != nil || api.Scheme != "http" && api.Scheme != "https" || api.Hostname() == "" || api.User != nil:
		return Teams{}, errors.New("api: must be an http or https URL without credentials")
	}

	out := Teams{ObjectName: file.ObjectName, API: api, APICAFile: file.APICAFile}
	var errs []error
	for i, e := range file.Teams {
		team, err := e.team()
		if err = cmp.Or(err, team.checkUnique(out.Entries)); err != nil {
			line := lineOf(root, jsontext.Pointer("/teams/"+strconv.Itoa(i)))
			errs = append(errs, fmt.Errorf("line %d: teams[%d].%w", line, i, err))
			continue
		}
		out.Entries = append(out.Entries, team)
	}
	return out, errors.Join(errs...)
}

func (e *teamEntry) team() (Team, error) {
	t := Team{Namespace: e.Namespace, Generation: 1, Inspect: e.Inspect == nil || *e.Inspect, NoProxy: e.NoProxy}
	if e.Generation != nil {
		t.Generation = *e.Generation
	}

	written := entry{
		Name: cmp.Or(e.Name, e.Namespace), Namespaces: e.Namespaces, Selector: e.Selector, Hosts: e.Hosts,
		Observer: e.Observer, GatewayOnly: e.GatewayOnly == nil || *e.GatewayOnly,
	}
	if !e.Namespaces.given {
		written.Namespaces.value = []string{e.Namespace}
	}

	switch {
	case len(validation.IsDNS1123Label(e.Namespace)) > 0:
		return t, errors.New("namespace: must be the name of the team's namespace")
	case t.Generation < 1:
		return t, errors.New("generation: must be at least 1")
	case e.Namespaces.given && len(e.Namespaces.value) == 0:
		return t, errors.New("namespaces: the list is empty; omit it to allow the team's own namespace")
	}

	var err error
	t.Principal, err = written.principal()
	return t, cmp.Or(checkName(t.Name), err, checkNoProxy(e.NoProxy))
}

func (t Team) checkUnique(earlier []Team) error {
	switch {
	case slices.ContainsFunc(earlier, func(e Team) bool { return e.Namespace == t.Namespace }):
		return fmt.Errorf("namespace: %q already has a team", t.Namespace)
	case t.Name == DefaultPrincipal || slices.ContainsFunc(earlier, func(e Team) bool { return e.Name == t.Name }):
		return fmt.Errorf("name: %q is the name of another principal", t.Name)
	}
	return nil
}

// noProxyName matches a host name or a suffix, with an optional port. The last label has a letter, so
// that a mistyped address is no name.
var noProxyName = regexp.MustCompile(`^(\*?\.)?([\w-]+\.)*[\w-]*[A-Za-z][\w-]*\.?(:\d{1,5})?$`)

// isNoProxyEntry reports whether clients understand e. The chart's teams.checkEntries has the same rule.
func isNoProxyEntry(e string) bool {
	// A zone can have any character, such as the comma that separates the entries.
	if hasZone := strings.Contains(e, "%"); hasZone || len(e) > 255 {
		return false
	}

	_, errAddr := netip.ParseAddr(strings.Trim(e, "[]"))
	_, errPort := netip.ParseAddrPort(e)
	_, errRange := netip.ParsePrefix(e)
	isAddressOrRange := errAddr == nil || errPort == nil || errRange == nil
	return isAddressOrRange || noProxyName.MatchString(e)
}

func checkNoProxy(entries []string) error {
	if len(entries) > maxNoProxy {
		return fmt.Errorf("noProxy: %d entries, but at most %d are allowed", len(entries), maxNoProxy)
	}

	for i, e := range entries {
		if prefix, err := netip.ParsePrefix(e); strings.Trim(e, "*.") == "" || err == nil && prefix.Bits() == 0 {
			return fmt.Errorf("noProxy[%d]: it would send everything past the gateway", i)
		}
		if !isNoProxyEntry(e) {
			return fmt.Errorf("noProxy[%d]: must be one host name, address or range, such as .example.com or 10.0.0.0/8", i)
		}
	}
	return nil
}

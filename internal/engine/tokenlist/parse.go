package tokenlist

import (
	"cmp"
	"crypto/sha256"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	yamlv3 "go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/yamldoc"
)

// Limits on the size and the content of a token file.
const (
	MaxBytes      = 1 << 20
	MaxEntries    = 1000
	minToken      = 16
	maxToken      = 512
	maxNamespaces = 100
	maxAttributes = 32
)

// entry is one token and its principal, as they are written in the token file.
type entry struct {
	Name        string                         `json:"name"`
	Token       string                         `json:"token"`
	Namespaces  restriction[[]string]          `json:"namespaces"`
	Selector    restriction[map[string]string] `json:"selector"`
	Observer    bool                           `json:"observer"`
	Hosts       restriction[hosts]             `json:"hosts"`
	GatewayOnly bool                           `json:"gatewayOnly"`
}

type hosts struct {
	Allow restriction[[]string] `json:"allow"`
	Deny  restriction[[]string] `json:"deny"`
}

// restriction is an optional field that narrows what a principal sees. It records whether the field
// was given, because a field that is given but empty is rejected: removing the last namespace must
// not grant all namespaces. The same holds for null, which YAML yields when the field's last line
// is commented out.
type restriction[T any] struct {
	given bool
	value T
}

// UnmarshalJSONFrom decodes the value and marks the field as given. It is called for null, too.
func (r *restriction[T]) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	r.given = true
	return json.UnmarshalDecode(d, &r.value)
}

var errNoTokens = errors.New(`tokens: 0 entries; to have none, write "tokens: []"`)

// Parse reads the content of a token file. Its errors name entries and fields, but never quote a
// token. defaultToken is the hash of the default token, which no entry may use.
func Parse(data []byte, defaultToken [sha256.Size]byte) ([]Entry, error) {
	var file struct {
		Tokens []entry `json:"tokens"`
	}
	root, err := decode(data, &file)
	if err != nil {
		return nil, err
	}

	if file.Tokens == nil { // the file may be truncated; only an explicit "tokens: []" means no tokens
		return nil, errNoTokens
	}
	if len(file.Tokens) > MaxEntries {
		return nil, fmt.Errorf("tokens: %d entries, but at most %d are allowed", len(file.Tokens), MaxEntries)
	}

	var out []Entry
	names, tokens := map[string]Principal{DefaultPrincipal: {}}, map[string]bool{}
	var errs []error
	for i, e := range file.Tokens {
		p, err := e.principal()
		err = cmp.Or(checkName(e.Name), checkToken(e.Token), err)
		namesake, taken := names[e.Name]
		switch {
		case err == nil && taken && e.Observer != namesake.Observer:
			err = fmt.Errorf("observer: it must be the same in every entry named %q", e.Name)
		case err == nil && taken && e.GatewayOnly != namesake.GatewayOnly:
			err = fmt.Errorf("gatewayOnly: it must be the same in every entry named %q", e.Name)
		case err == nil && taken && !reflect.DeepEqual(namesake, p):
			// Entries may share a name only if they describe the same principal. A principal needs
			// two tokens so that a token can be rotated without a gap.
			err = fmt.Errorf("name: %q is already used by an entry with different namespaces, different hosts or a different selector", e.Name)
		case err == nil && tokens[e.Token]:
			err = errors.New("token: another entry has the same token")
		case err == nil && sha256.Sum256([]byte(e.Token)) == defaultToken:
			err = errors.New("token: must differ from DISCOVERY_TOKEN, which always has access to every proxy")
		}

		if err != nil {
			errs = append(errs, fmt.Errorf("line %d: tokens[%d].%w",
				lineOf(root, jsontext.Pointer("/tokens/"+strconv.Itoa(i))), i, err))
			continue
		}

		names[e.Name] = p
		tokens[e.Token] = true
		out = append(out, Entry{Principal: p, Token: e.Token})
	}
	return out, errors.Join(errs...)
}

// decode reads a YAML document into file, which an empty document leaves unchanged. It returns the
// document's root for lineOf. Its errors quote no value.
func decode(data []byte, file any) (*yamlv3.Node, error) {
	root, problem := yamldoc.Read(data)
	if problem != nil {
		return nil, problem
	}
	if root == nil {
		return &yamlv3.Node{}, nil
	}
	if err := checkPlain(root); err != nil {
		return nil, err
	}

	raw, err := yaml.YAMLToJSONStrict(data)
	if err != nil {
		return nil, errors.New("it is not valid YAML, or a key appears twice") // the text of err may quote a token
	}

	if err := json.Unmarshal(raw, file, json.RejectUnknownMembers(true)); err != nil {
		if semantic, ok := errors.AsType[*json.SemanticError](err); ok {
			return nil, fmt.Errorf("line %d: %s: unknown field or wrong type; quote a value that looks like a number or a boolean",
				lineOf(root, semantic.JSONPointer), redactedPath(semantic.JSONPointer))
		}
		return nil, errors.New("it is not valid")
	}
	return root, nil
}

// redactedPath returns the path p for use in an error message. It cuts the path at the first name
// that is not a known field, because an unknown name may be a token in the wrong place.
func redactedPath(p jsontext.Pointer) string {
	var b strings.Builder
	for token := range p.Tokens() {
		known := slices.Contains([]string{
			"tokens", "name", "token", "namespaces", "selector", "observer", "hosts", "allow", "deny", "gatewayOnly",
			"teams", "objectName", "api", "apiCAFile", "namespace", "generation", "inspect", "noProxy",
		}, token)
		if _, err := strconv.ParseUint(token, 10, 16); err != nil && !known {
			b.WriteString("/?")
			break
		}
		b.WriteString("/" + token)
	}
	return b.String()
}

func (e *entry) principal() (Principal, error) {
	p := Principal{
		Name: e.Name, Namespaces: e.Namespaces.value, Selector: e.Selector.value,
		Observer: e.Observer, GatewayOnly: e.GatewayOnly,
	}
	if err := e.checkScope(); err != nil || !e.Hosts.given {
		return p, err
	}

	var err error
	if p.Hosts, err = e.Hosts.value.list(); err != nil {
		return p, fmt.Errorf("hosts.%w", err)
	}
	return p, nil
}

func (h *hosts) list() (*hostlist.List, error) {
	switch {
	case h.Allow.given && len(h.Allow.value) == 0:
		return nil,
			errors.New("allow: the list is empty; omit it to allow all hosts, or remove the entry to allow none")
	case h.Deny.given && len(h.Deny.value) == 0:
		return nil, errors.New("deny: the list is empty; omit it to deny no host")
	}
	return hostlist.New(h.Allow.value, h.Deny.value)
}

func checkName(name string) error {
	if len(validation.IsDNS1123Label(name)) > 0 {
		return errors.New("name: must be a DNS label: lower-case letters, digits and dashes, at most 63")
	}
	return nil
}

func checkToken(token string) error {
	if n := len(token); n < minToken || n > maxToken {
		return fmt.Errorf("token: %d characters, but must have %d to %d", n, minToken, maxToken)
	}
	if strings.ContainsFunc(token, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return errors.New("token: must contain only visible ASCII characters")
	}
	return nil
}

func (e *entry) checkScope() error {
	if e.Namespaces.given && len(e.Namespaces.value) == 0 {
		return errors.New("namespaces: the list is empty; omit it to allow all namespaces, or remove the entry to allow none")
	}
	if len(e.Namespaces.value) > maxNamespaces {
		return fmt.Errorf("namespaces: %d, but at most %d are allowed", len(e.Namespaces.value), maxNamespaces)
	}

	for i, ns := range e.Namespaces.value {
		if len(validation.IsDNS1123Label(ns)) > 0 {
			return fmt.Errorf("namespaces[%d] is not a valid namespace name", i)
		}
	}

	if e.Selector.given && len(e.Selector.value) == 0 {
		return errors.New("selector: it is empty; omit it to allow all proxies, or remove the entry to allow none")
	}
	if len(e.Selector.value) > maxAttributes {
		return fmt.Errorf("selector: %d attributes, but at most %d are allowed", len(e.Selector.value), maxAttributes)
	}

	for k, v := range e.Selector.value {
		if len(validation.IsQualifiedName(k)) > 0 || len(validation.IsValidLabelValue(v)) > 0 {
			return errors.New("selector: a key or value is not a valid label key or value")
		}
	}
	return nil
}

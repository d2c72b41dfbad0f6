package tokenlist

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/yamldoc"
)

// Bounds of a file.
const (
	MaxBytes      = 1 << 20
	MaxEntries    = 1000
	minToken      = 16
	maxToken      = 512
	maxNamespaces = 100
	maxAttributes = 32
)

// entry is one principal as the file has it.
type entry struct {
	Name       string                         `json:"name"`
	Token      string                         `json:"token"`
	Namespaces restriction[[]string]          `json:"namespaces"`
	Selector   restriction[map[string]string] `json:"selector"`
	Observer   bool                           `json:"observer"`
	Hosts      restriction[hosts]             `json:"hosts"`
}

type hosts struct {
	Allow restriction[[]string] `json:"allow"`
	Deny  restriction[[]string] `json:"deny"`
}

// restriction is a member that narrows what a principal sees. One that is given and empty, or null as in YAML when its last line is
// commented out, is refused: to take away the last namespace must not give all.
type restriction[T any] struct {
	given bool
	value T
}

// UnmarshalJSONFrom is called for null, too.
func (r *restriction[T]) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	r.given = true
	return json.UnmarshalDecode(d, &r.value)
}

var errNoTokens = errors.New(`tokens: 0 entries; to have none, write "tokens: []"`)

// Parse reads the file's content. Errors name entries and members, never a token. defaultToken is the hash of the one that no
// entry may have.
func Parse(data []byte, defaultToken [sha256.Size]byte) ([]Entry, error) {
	root, problem := yamldoc.Read(data)
	if problem != nil {
		return nil, problem
	}
	if root == nil {
		return nil, errNoTokens
	}
	if err := checkPlain(root); err != nil {
		return nil, err
	}
	raw, err := yaml.YAMLToJSONStrict(data)
	if err != nil {
		return nil, errors.New("it is not valid YAML, or a key appears twice") // the text of err may quote a token
	}
	var file struct {
		Tokens []entry `json:"tokens"`
	}
	if err := json.Unmarshal(raw, &file, json.RejectUnknownMembers(true)); err != nil {
		var semantic *json.SemanticError
		if errors.As(err, &semantic) {
			return nil, fmt.Errorf("line %d: %s: unknown field or wrong type; quote a value that looks like a number or a boolean", lineOf(root, semantic.JSONPointer), place(semantic.JSONPointer))
		}
		return nil, errors.New("it is not valid")
	}
	if file.Tokens == nil { // as in a file that was cut short; "tokens: []" is somebody's word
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
		namesake, taken := names[e.Name]
		switch {
		case err == nil && taken && e.Observer != namesake.Observer:
			err = fmt.Errorf("observer: it must be the same in every entry named %q", e.Name)
		case err == nil && taken && !reflect.DeepEqual(namesake, p):
			// The same principal may have two tokens, or none could be rotated without a gap.
			err = fmt.Errorf("name: %q is already used by an entry with different namespaces, different hosts or a different selector", e.Name)
		case err == nil && tokens[e.Token]:
			err = errors.New("token: another entry has the same token")
		case err == nil && sha256.Sum256([]byte(e.Token)) == defaultToken:
			err = errors.New("token: must differ from DISCOVERY_TOKEN, which always has access to every proxy")
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("line %d: tokens[%d].%w", lineOf(root, jsontext.Pointer("/tokens/"+strconv.Itoa(i))), i, err))
			continue
		}
		names[e.Name] = p
		tokens[e.Token] = true
		out = append(out, Entry{Principal: p, Token: e.Token})
	}
	return out, errors.Join(errs...)
}

// place says where in the file something is wrong, as far as the names on the way are known ones: an unknown one may be a
// token in the wrong place.
func place(p jsontext.Pointer) string {
	var b strings.Builder
	for token := range p.Tokens() {
		known := slices.Contains([]string{"tokens", "name", "token", "namespaces", "selector", "observer", "hosts", "allow", "deny"}, token)
		if _, err := strconv.ParseUint(token, 10, 16); err != nil && !known {
			b.WriteString("/?")
			break
		}
		b.WriteString("/" + token)
	}
	return b.String()
}

func (e *entry) principal() (Principal, error) {
	p := Principal{Name: e.Name, Namespaces: e.Namespaces.value, Selector: e.Selector.value, Observer: e.Observer}
	if err := e.check(); err != nil || !e.Hosts.given {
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
		return nil, errors.New("allow: the list is empty; omit it to allow all hosts, or remove the entry to allow none")
	case h.Deny.given && len(h.Deny.value) == 0:
		return nil, errors.New("deny: the list is empty; omit it to deny no host")
	}
	return hostlist.New(h.Allow.value, h.Deny.value)
}

func (e *entry) check() error {
	if len(validation.IsDNS1123Label(e.Name)) > 0 {
		return errors.New("name: must be a DNS label: lower-case letters, digits and dashes, at most 63")
	}
	if n := len(e.Token); n < minToken || n > maxToken {
		return fmt.Errorf("token: %d characters, but must have %d to %d", n, minToken, maxToken)
	}
	if strings.ContainsFunc(e.Token, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return errors.New("token: must contain only visible ASCII characters")
	}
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

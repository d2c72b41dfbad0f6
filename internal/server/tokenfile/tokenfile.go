// Package tokenfile reads the principals of the discovery API and their tokens from a file.
package tokenfile

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/clock"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/internal/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/yamldoc"
	"github.com/egress-proxies/egress-proxies-operator/internal/server"
)

// Bounds of a file.
const (
	maxBytes      = 1 << 20
	maxEntries    = 1000
	minToken      = 16
	maxToken      = 512
	maxNamespaces = 100
	maxAttributes = 32
)

// settle is how long a content has to stay before it counts: an entry that is cut off before its namespaces would see everything.
const settle = time.Second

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

type byHash map[[sha256.Size]byte]server.Principal

// parse reads the file's content. Errors name entries and members, never a token. defaultToken is the hash of the one that no
// entry may have.
func parse(data []byte, defaultToken [sha256.Size]byte) (byHash, error) {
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
	if len(file.Tokens) > maxEntries {
		return nil, fmt.Errorf("tokens: %d entries, but at most %d are allowed", len(file.Tokens), maxEntries)
	}
	out, names := byHash{}, map[string]server.Principal{server.DefaultPrincipal: {}}
	var errs []error
	for i, e := range file.Tokens {
		hash := sha256.Sum256([]byte(e.Token))
		p, err := e.principal()
		namesake, taken := names[e.Name]
		switch _, twice := out[hash]; {
		case err == nil && taken && e.Observer != namesake.Observer:
			err = fmt.Errorf("observer: it must be the same in every entry named %q", e.Name)
		case err == nil && taken && !reflect.DeepEqual(namesake, p):
			// The same principal may have two tokens, or none could be rotated without a gap.
			err = fmt.Errorf("name: %q is already used by an entry with different namespaces, different hosts or a different selector", e.Name)
		case err == nil && twice:
			err = errors.New("token: another entry has the same token")
		case err == nil && hash == defaultToken:
			err = errors.New("token: must differ from DISCOVERY_TOKEN, which always has access to every proxy")
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("line %d: tokens[%d].%w", lineOf(root, jsontext.Pointer("/tokens/"+strconv.Itoa(i))), i, err))
			continue
		}
		names[e.Name], out[hash] = p, p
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

func (e *entry) principal() (server.Principal, error) {
	p := server.Principal{Name: e.Name, Namespaces: e.Namespaces.value, Selector: e.Selector.value, Observer: e.Observer}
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

// Tokens are the principals of a file. It is safe for concurrent use.
type Tokens struct {
	watcher      filewatch.Watcher
	log          logr.Logger
	defaultToken [sha256.Size]byte
	now          atomic.Pointer[byHash]
	refused      atomic.Bool
	// next is closed and replaced after each change of now.
	next atomic.Pointer[chan struct{}]
}

// Load reads the file, which must be right. defaultToken is DISCOVERY_TOKEN, or empty: an entry that has it is wrong, now and later.
func Load(path, defaultToken string, c clock.WithTicker, log logr.Logger) (*Tokens, error) {
	data, err := filewatch.Read(path, maxBytes)
	if err != nil {
		return nil, err
	}
	t := &Tokens{log: log, defaultToken: sha256.Sum256([]byte(defaultToken))}
	set, err := parse(data, t.defaultToken)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	t.now.Store(&set)
	t.next.Store(new(make(chan struct{})))
	t.watcher = filewatch.Watcher{Path: path, Limit: maxBytes, Clock: c, Settle: settle, Known: data, Changed: t.reload}
	return t, nil
}

// Principal implements server.Tokens.
func (t *Tokens) Principal(hash [sha256.Size]byte) (server.Principal, bool) {
	p, ok := (*t.now.Load())[hash]
	return p, ok
}

// All implements server.Tokens.
func (t *Tokens) All() map[[sha256.Size]byte]server.Principal { return *t.now.Load() }

// Changed implements server.Tokens.
func (t *Tokens) Changed() <-chan struct{} { return *t.next.Load() }

// Accepted reports whether the content that the file had last could be used. It does not block.
func (t *Tokens) Accepted() bool { return !t.refused.Load() }

// Start takes over changes of the file until ctx ends. A content that is wrong changes nothing but the log.
func (t *Tokens) Start(ctx context.Context) error { return t.watcher.Run(ctx) }

// NeedLeaderElection lets standbys know the principals too.
func (t *Tokens) NeedLeaderElection() bool { return false }

func (t *Tokens) reload(data []byte, err error) {
	var set byHash
	if err == nil {
		set, err = parse(data, t.defaultToken)
	}
	t.refused.Store(err != nil)
	if err != nil {
		t.log.Error(err, "the token file cannot be used; the tokens before stay in force", "file", t.watcher.Path)
		return
	}
	t.now.Store(&set)
	close(*t.next.Swap(new(make(chan struct{}))))
	t.log.Info("the token file was read again", "file", t.watcher.Path, "principals", len(set))
}

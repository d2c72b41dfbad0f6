package importer

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const (
	labelSource     = v1alpha1.LabelSource
	attributeSource = "source"
	// hashLength is the number of hexadecimal digits in a name. Two entries whose hashes collide
	// get different suffixes.
	hashLength = 10
)

type credential struct{ username, password string }

// public returns the part of c that may go into a name. A user name without a password is an API key.
func (c credential) public() string {
	if c.password == "" {
		return ""
	}
	return c.username
}

// endpoint is the part of v1alpha1.Endpoint that a list determines.
type endpoint struct {
	scheme, host string
	port         int32
}

// baseName returns the name for an object with these parts. No password is ever among them: even a
// slow or salted hash in a name would let anyone who can list Proxies test guesses offline. Objects
// that differ only in the password get a numeric suffix from names.claim, and later runs recognize
// them by the content of their Secrets.
func baseName(source string, parts ...string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", source, parts))
	return source + "-" + hex.EncodeToString(sum[:])[:hashLength]
}

// baseOf removes the suffix from a name.
func baseOf(source, name string) string { return name[:min(len(name), len(source)+1+hashLength)] }

// names hands out unused names for one kind of object.
type names struct {
	taken sets.Set[string]
	// last is the highest suffix tried for each base.
	last map[string]int
}

func newNames(taken sets.Set[string]) *names { return &names{taken.Clone(), map[string]int{}} }

// claim returns the first unused name of base, base-2, base-3 and so on.
func (n *names) claim(base string) string {
	name := base
	for n.taken.Has(name) {
		n.last[base] = max(n.last[base], 1) + 1
		name = base + "-" + strconv.Itoa(n.last[base])
	}
	n.taken.Insert(name)
	return name
}

// belongsTo says whether an import of source may change or delete the object.
func belongsTo(object metav1.Object, source string) bool {
	return object.GetLabels()[labelSource] == source &&
		metav1.GetControllerOf(object) == nil && object.GetDeletionTimestamp() == nil
}

func newSecret(namespace, name, source string, c credential) *corev1.Secret {
	return &corev1.Secret{
		Namespace: namespace,
		Name:      name,
		Labels:    map[string]string{labelSource: source, v1alpha1.LabelProxyAuth: v1alpha1.LabelValueTrue},
		Type:      corev1.SecretTypeBasicAuth,
		Data: map[string][]byte{
			corev1.BasicAuthUsernameKey: []byte(c.username),
			corev1.BasicAuthPasswordKey: []byte(c.password),
		},
	}
}

func credentialOf(s *corev1.Secret) credential {
	return credential{string(s.Data[corev1.BasicAuthUsernameKey]), string(s.Data[corev1.BasicAuthPasswordKey])}
}

func newProxy(namespace, name, source string) *v1alpha1.Proxy {
	return &v1alpha1.Proxy{
		Namespace: namespace, Name: name, Labels: map[string]string{labelSource: source},
		Spec: v1alpha1.ProxySpec{Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{}},
	}
}

// target identifies a Proxy by where it connects and with which Secret. The Secret's name is empty
// if there is none.
type target struct {
	endpoint
	secret string
}

func targetOf(p *v1alpha1.Proxy) target {
	var t target
	if e := p.Spec.Endpoint; e != nil {
		t.endpoint = endpoint{e.Scheme, e.Host, e.Port}
	}
	if p.Spec.Auth != nil {
		t.secret = p.Spec.Auth.SecretRef.Name
	}
	return t
}

func (t target) applyTo(p *v1alpha1.Proxy) {
	e := p.Spec.Endpoint
	if e.Scheme != t.scheme {
		e.TLS = nil
	}
	e.Scheme, e.Host, e.Port = t.scheme, t.host, t.port
	if p.Spec.Auth = nil; t.secret != "" {
		p.Spec.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: t.secret}}
	}
}

package factory

import (
	"cmp"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/runrecord"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Installation is what a command works on. It finds each of its parts when asked, and the error for
// a missing part names the remedy.
//
//	                   API  Objects            Kube  Dir
//	a cluster          yes  all                yes   no
//	epx up             yes  all                yes   yes
//	epx serve          yes  Sites and Budgets  no    yes
//	epx run            yes  Sites and Budgets  no    no
//	only an API's URL  yes  Sites and Budgets  no    no
//	a host's principal yes  Sites and Budgets  no    no
//
// It is safe for concurrent use, and never changes what it refers to. Methods such as Pin return
// another Installation.
type Installation struct {
	program Program
	flags   globalFlags
	// pinned, unless it is empty, is the data directory to use whatever the environment says.
	pinned standalone.Dir
	// ignoresToken says that DISCOVERY_TOKEN does not limit the access to this host.
	ignoresToken bool
	// run, unless it is nil, is the epx run to use whatever the environment says.
	run      *runrecord.Run
	fakeKube kube.Client

	homeOnce sync.Once
	home     string

	// mu guards api, which is nil until a connection has succeeded.
	mu  sync.Mutex
	api *API
}

// derive returns a copy without connections.
func (in *Installation) derive() *Installation {
	return &Installation{
		program: in.program, flags: in.flags, pinned: in.pinned, ignoresToken: in.ignoresToken,
		run: in.run, fakeKube: in.fakeKube,
	}
}

// Pin returns the epx up or epx serve of dir, whatever the flags and the environment say.
func (in *Installation) Pin(dir standalone.Dir) *Installation {
	pinned := in.AsAdministrator()
	pinned.pinned = dir
	pinned.flags.apiURL = ""
	pinned.flags.kubeconfig = ""
	pinned.flags.context = ""
	return pinned
}

// Embedded returns the installation inside this process, whose API c reaches at apiURL.
func (in *Installation) Embedded(c *client.Client, apiURL string) *Installation {
	own := in.derive()
	own.homeOnce.Do(func() { own.home = cmp.Or(in.flags.namespace, metav1.NamespaceDefault) })
	own.api = &API{Client: c, Where: apiURL, Endpoints: []string{apiURL}, TamperProof: true, installation: own}
	return own
}

// AllNamespaces returns the installation without the limit of --namespace.
func (in *Installation) AllNamespaces() *Installation {
	all := in.derive()
	all.flags.namespace = ""
	return all
}

// WithProgramName returns the installation with another name for epx in Self.
func (in *Installation) WithProgramName(name string) *Installation {
	renamed := in.derive()
	renamed.program.Name = name
	return renamed
}

// Namespace returns the namespace to which lists are limited, or "" for all.
func (in *Installation) Namespace() string { return in.flags.namespace }

// OperatorNamespace returns the namespace in which a cluster runs the operator.
func (in *Installation) OperatorNamespace() string { return in.flags.operatorNamespace }

func (in *Installation) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.api != nil && in.api.Forwarded != nil {
		in.api.Forwarded.Close()
	}
}

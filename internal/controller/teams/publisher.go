package teams

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
)

const (
	// interval is how often the objects are checked. The operator may not watch them.
	interval = 10 * time.Second
	// writeTimeout bounds the requests for one object.
	writeTimeout = 10 * time.Second
	// workers is how many teams are served at once, so that a slow webhook in one namespace does not
	// hold up the others.
	workers = 8
	// maxAPICABytes leaves room for the public roots in a ConfigMap.
	maxAPICABytes = 128 << 10
)

// Publisher keeps the Secret and the ConfigMap of each team filled. Only the leader runs it.
//
// It needs get and patch on those objects, which the chart grants by name. It must never create one:
// the permission to create Secrets in a namespace yields the token of every service account there.
type Publisher struct {
	Roster *Roster
	// Live reads directly from the API server.
	Live   client.Reader
	Writer client.Writer
	// Gateway is the URL at which crawlers reach the gateway.
	Gateway      *url.URL
	GatewayToken string
	// InspectionCA returns the published certificates as PEM text. It is nil without inspection.
	InspectionCA func() []byte
	// Roots are the public roots as PEM text.
	Roots []byte
	Clock clock.WithTicker
	Log   logr.Logger
}

// object names a team's Secret or ConfigMap.
type object struct {
	kind string
	client.ObjectKey
}

// outcome is the result of the last try to fill an object.
type outcome struct {
	// patch is the hash of the patch that the object had at resourceVersion.
	patch           [sha256.Size]byte
	resourceVersion string
	problem         string
}

// Start blocks until ctx ends.
func (p *Publisher) Start(ctx context.Context) error {
	ticker := p.Clock.NewTicker(interval)
	defer ticker.Stop()

	var last map[object]outcome
	for {
		s := p.Roster.now.Load()
		last = p.publish(ctx, s, last)
		select {
		case <-ctx.Done():
			return nil
		case <-s.replaced:
		case <-ticker.C():
		}
	}
}

// publish fills the objects of all teams, given the outcomes of the previous call.
func (p *Publisher) publish(ctx context.Context, s *snapshot, last map[object]outcome) map[object]outcome {
	in, err := p.installation(s)
	if err != nil {
		p.Log.Error(err, "the teams' objects are left as they are, because the API's CA cannot be read")
		return last
	}

	var mu sync.Mutex
	next := map[object]outcome{}
	fill := func(kind, namespace string, patch []byte) {
		o := object{kind, client.ObjectKey{Namespace: namespace, Name: s.teams.ObjectName}}
		result := p.fill(ctx, o, patch, last[o])
		mu.Lock()
		defer mu.Unlock()
		next[o] = result
	}

	certificates := dataPatch(in.certificates())
	var running sync.WaitGroup
	slots := make(chan struct{}, workers)
	for _, t := range s.teams.Entries {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			fill("ConfigMap", t.Namespace, certificates)
			fill("Secret", t.Namespace, dataPatch(in.variables(t)))
		})
	}
	running.Wait()
	return next
}

func (p *Publisher) installation(s *snapshot) (in installation, err error) {
	in = installation{api: s.teams.API, gateway: p.Gateway, key: p.Roster.o.Key, gatewayToken: p.GatewayToken, roots: p.Roots}
	if p.InspectionCA != nil {
		in.inspectionCA = p.InspectionCA()
	}
	if s.teams.APICAFile != "" {
		in.apiCA, err = filewatch.Read(s.teams.APICAFile, maxAPICABytes)
	}
	return in, err
}

// dataPatch returns a merge patch that sets these keys, and leaves any others alone.
func dataPatch[V string | []byte](data map[string]V) []byte {
	patch, _ := json.Marshal(map[string]map[string]V{"data": data}) //nolint:errchkjson // strings and bytes cannot fail
	return patch
}

// fill patches an object, unless neither it nor the patch has changed since the last time. It
// transfers only the object's metadata, because the bundle is large.
func (p *Publisher) fill(ctx context.Context, o object, patch []byte, last outcome) outcome {
	request, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	log := p.Log.WithValues("kind", o.kind, "object", o.ObjectKey)

	live := &metav1.PartialObjectMetadata{}
	live.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(o.kind))
	err := p.Live.Get(request, o.ObjectKey, live)
	before := outcome{patch: sha256.Sum256(patch), resourceVersion: live.ResourceVersion}
	if err == nil && before != last {
		err = p.Writer.Patch(request, live, client.RawPatch(types.MergePatchType, patch), client.FieldOwner("egress-proxies-operator"))
	}

	if err != nil {
		problem := describe(err)
		if problem != last.problem && ctx.Err() == nil {
			log.Error(errors.New(problem), "could not fill a team's object")
		}
		return outcome{problem: problem}
	}
	if live.ResourceVersion != before.resourceVersion {
		log.Info("filled a team's object")
	}
	return outcome{patch: before.patch, resourceVersion: live.ResourceVersion}
}

// describe leaves out the API server's message, in which a webhook or a policy can quote the token.
func describe(err error) string {
	status, isStatus := errors.AsType[*apierrors.StatusError](err)
	switch {
	case !isStatus:
		return err.Error()
	case apierrors.IsNotFound(err):
		return "it does not exist; upgrade or sync the chart, which creates it"
	}
	return fmt.Sprintf("the API server responded with %d %s; check the operator's Role in that namespace, "+
		"the admission policies, and that the object is not immutable", status.ErrStatus.Code, status.ErrStatus.Reason)
}

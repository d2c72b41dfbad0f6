package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const actionTimeout = 15 * time.Second

// act performs an action and returns the text for the user.
type act func(ctx context.Context, r *http.Request) (string, error)

// action responds with plain text. ServeHTTP has already checked the CSRF token and --read-only.
func (c *Console) action(do act) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if namespace := r.PathValue("namespace"); namespace != "" && !c.shows(namespace) {
			http.Error(w, "This console is limited to the namespace "+c.o.Namespace+".", http.StatusForbidden)
			return
		}

		ctx, cancel := context.WithTimeout(r.Context(), actionTimeout)
		defer cancel()

		text, err := do(ctx, r)
		switch {
		case apierrors.IsForbidden(err):
			http.Error(w, err.Error(), http.StatusForbidden)
		case apierrors.IsNotFound(err), errors.Is(err, client.ErrNotFound):
			http.Error(w, r.PathValue("name")+" no longer exists.", http.StatusUnprocessableEntity)
		case errors.As(err, new(*url.Error)), errors.Is(err, context.DeadlineExceeded):
			http.Error(w,
				"The server did not respond, so the change may not have been made. Run "+c.diagnoser()+" to find the cause.",
				http.StatusBadGateway)
		case err != nil:
			http.Error(w, err.Error(), http.StatusUnprocessableEntity)
		default:
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			fmt.Fprint(w, text)
		}
	}
}

func keyOf(r *http.Request) kube.ObjectKey {
	return kube.ObjectKey{Namespace: r.PathValue("namespace"), Name: r.PathValue("name")}
}

func metaOf(r *http.Request) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: keyOf(r).Namespace, Name: keyOf(r).Name}
}

func (c *Console) patch(ctx context.Context, object kube.Object, format string, args ...any) error {
	if c.o.Kube == nil {
		return errNoCluster
	}
	return c.o.Kube.Patch(ctx, object, kube.RawPatch(types.MergePatchType, fmt.Appendf(nil, format, args...)),
		kube.FieldOwner("epx-console"))
}

func (c *Console) scale(ctx context.Context, r *http.Request) (string, error) {
	replicas, err := strconv.ParseUint(r.PostFormValue("replicas"), 10, 31)
	if err != nil {
		return "", errors.New("replicas must be a whole number, 0 or more")
	}
	pool := &v1alpha1.ProxyPool{ObjectMeta: metaOf(r)}
	return fmt.Sprintf("Scaled %s to %d.",
		pool.Name, replicas), c.patch(ctx, pool, `{"spec":{"replicas":%d}}`, replicas)
}

func (c *Console) cordon(on bool) act {
	return func(ctx context.Context, r *http.Request) (string, error) {
		proxy := &v1alpha1.Proxy{ObjectMeta: metaOf(r)}
		done := map[bool]string{true: "Cordoned ", false: "Uncordoned "}[on]
		return done + c.labelOf(ctx, keyOf(r)) + ".", c.patch(ctx, proxy, `{"spec":{"cordoned":%t}}`, on)
	}
}

func (c *Console) rotate(ctx context.Context, r *http.Request) (string, error) {
	proxy := &v1alpha1.Proxy{ObjectMeta: metaOf(r)}
	return "Replacing " + proxy.Name + ".", c.patch(ctx, proxy,
		`{"metadata":{"annotations":{%q:"%d"}}}`, v1alpha1.AnnotationReplace, time.Now().UnixNano())
}

func (c *Console) clearCooldown(ctx context.Context, r *http.Request) (string, error) {
	// An empty target clears every cooldown of the proxy, so a form that cannot be read must not
	// pass for one.
	if r.ParseForm() != nil || !r.PostForm.Has("target") {
		return "", errors.New("target is missing")
	}
	key, target := keyOf(r), r.PostForm.Get("target")
	if err := c.o.API.ClearCooldowns(ctx, key.Namespace, key.Name, target); err != nil {
		return "", err
	}

	done := "Unbanned " + c.labelOf(ctx, key) + "."
	left, err := collect(c.o.API.Cooldowns(ctx, client.CooldownOptions{Namespace: key.Namespace, Name: key.Name, Target: target}), nil)
	if len(left) > 0 {
		return done + " It remains in cooldown for " + cmp.Or(left[0].Target, "all sites") + ".", nil
	}
	return done, afterUnban(err)
}

// afterUnban describes the error of reading what remains. err can be nil.
func afterUnban(err error) error {
	if err == nil {
		return nil
	}
	return errors.New("the unban has worked, but the remaining cooldowns cannot be read: " + err.Error())
}

// unban does what epx unban --target does.
func (c *Console) unban(ctx context.Context, r *http.Request) (string, error) {
	host := r.PathValue("host")
	if err := c.o.API.ClearTarget(ctx, c.o.Namespace, host); err != nil {
		return "", err
	}

	left, err := c.readStandings(ctx, host)
	if sentence := left.Sentence(host); sentence != "" {
		return "Lifted the blocks of this site, but " + sentence + ".", nil
	}
	return "Unbanned all exits for " + host + ".", afterUnban(err)
}

// labelOf returns how the user knows a proxy.
func (c *Console) labelOf(ctx context.Context, key kube.ObjectKey) string {
	for _, p := range c.feeds.proxies.get(ctx).value {
		if p.Namespace == key.Namespace && p.Name == key.Name {
			return diagnosis.ProxyLabel(&p, withoutNamespace)
		}
	}
	return key.Name
}

func (c *Console) password(ctx context.Context, _ *http.Request) (string, error) {
	access, err := c.o.API.Access(ctx)
	return access.Password.Reveal(), err
}

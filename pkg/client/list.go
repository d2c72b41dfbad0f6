package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

const (
	defaultPageSize = 250
	maxPageSize     = 1000
	maxContinue     = 1024
)

// ListOptions filter the result of Client.Proxies and set its page size.
type ListOptions struct {
	// Selector holds attributes that a proxy must have: at most 32, shaped like Kubernetes labels.
	Selector map[string]string
	// Namespace restricts the list to one namespace. Empty means all namespaces that the token may see.
	Namespace string
	// Healthy, when set, restricts to proxies that are, or are not, healthy.
	Healthy *bool
	// PageSize is the number of proxies fetched per request, from 1 to 1000. 0 means 250.
	PageSize int
}

type wireList struct {
	Proxies  []wireProxy `json:"proxies"`
	Count    *int        `json:"count"`
	Continue string      `json:"continue"`
}

// Proxies returns the matching proxies without credentials, sorted by namespace and name. The
// iterator blocks while it fetches each page. The pages are not one consistent snapshot, but no
// proxy appears twice. The iterator stops after the first error, which it yields with a zero Proxy:
// *APIError, ErrBadAnswer, the context's error, or an error that names an invalid option.
func (c *Client) Proxies(ctx context.Context, o ListOptions) iter.Seq2[Proxy, error] {
	return func(yield func(Proxy, error) bool) {
		size := o.PageSize
		if size == 0 {
			size = defaultPageSize
		}

		if size < 1 || size > maxPageSize {
			yield(Proxy{}, fmt.Errorf("client: PageSize %d is not within 1 and %d", o.PageSize, maxPageSize))
			return
		}

		var last *Proxy
		for next := ""; ; {
			page, token, err := c.page(ctx, o, size, next, last)
			if errors.Is(err, errAnswerTooLarge) && size > 1 {
				size /= 2
				continue
			}
			if err != nil {
				yield(Proxy{}, err)
				return
			}

			for i := range page {
				if !yield(page[i], nil) {
					return
				}
			}

			if token == "" {
				return
			}
			next, last = token, &page[len(page)-1]
		}
	}
}

// page fetches the page for the given continue token and returns it with the next token. Every
// proxy in the page must sort after last.
func (c *Client) page(
	ctx context.Context, o ListOptions, size int, token string, last *Proxy,
) ([]Proxy, string, error) {
	a, err := c.do(ctx, call{method: http.MethodGet, path: "/v1/proxies", query: o.query(size, token)}, http.StatusOK)
	if err != nil {
		return nil, "", err
	}

	var w wireList
	if err := decode(a.body, &w); err != nil {
		return nil, "", err
	}

	switch {
	case w.Count == nil || *w.Count != len(w.Proxies):
		return nil, "", wrong("count", "does not match the number of proxies")
	case len(w.Continue) > maxContinue:
		return nil, "", wrong("continue", "is too long")
	case w.Continue != "" && len(w.Proxies) == 0:
		return nil, "", wrong("continue", "follows an empty page")
	}

	out := make([]Proxy, len(w.Proxies))
	for i := range w.Proxies {
		at := fmt.Sprintf("proxies[%d].", i)
		if out[i], err = w.Proxies[i].proxy(at); err != nil {
			return nil, "", err
		}
		if last != nil && !out[i].after(last) {
			// Without this check, a faulty server could repeat pages forever.
			return nil, "", wrong(at+"name", "is out of order")
		}
		last = &out[i]
	}
	return out, w.Continue, nil
}

// after reports whether p sorts after q by namespace and name.
func (p *Proxy) after(q *Proxy) bool {
	if p.Namespace != q.Namespace {
		return p.Namespace > q.Namespace
	}
	return p.Name > q.Name
}

func (o *ListOptions) query(size int, token string) url.Values {
	q := url.Values{"limit": {strconv.Itoa(size)}}
	for k, v := range o.Selector {
		q.Set("attr."+k, v)
	}

	if o.Namespace != "" {
		q.Set("namespace", o.Namespace)
	}
	if o.Healthy != nil {
		q.Set("healthy", strconv.FormatBool(*o.Healthy))
	}
	if token != "" {
		q.Set("continue", token)
	}
	return q
}

// Proxy returns one proxy, without credentials. It blocks, and retries transient failures for 10 s.
// The error is ErrNotFound, an error that names an invalid argument, *APIError, ErrBadAnswer or the
// context's error.
func (c *Client) Proxy(ctx context.Context, namespace, name string) (Proxy, error) {
	if err := objectName(namespace, name); err != nil {
		return Proxy{}, err
	}

	a, err := c.do(ctx, call{
		method: http.MethodGet, path: "/v1/proxies/" + url.PathEscape(namespace) + "/" + url.PathEscape(name),
	}, http.StatusOK)
	if err != nil {
		return Proxy{}, err
	}

	var w wireProxy
	if err := decode(a.body, &w); err != nil {
		return Proxy{}, err
	}

	p, err := w.proxy("")
	if err == nil && (p.Namespace != namespace || p.Name != name) {
		return Proxy{}, wrong("name", "does not match the requested proxy")
	}
	return p, err
}

// ClearCooldowns ends one proxy's cooldown for target, a host name in any form that CanonicalTarget
// accepts. If target is empty, it ends all cooldowns of the proxy. It blocks, and retries transient
// failures for 10 s. The error is ErrNotFound, an error that names an invalid argument, *APIError
// or the context's error.
func (c *Client) ClearCooldowns(ctx context.Context, namespace, name, target string) error {
	if err := objectName(namespace, name); err != nil {
		return err
	}

	q, err := CooldownOptions{Namespace: namespace, Name: name, Target: target}.query()
	if err != nil {
		return err
	}
	_, err = c.do(ctx, call{method: http.MethodDelete, path: "/v1/cooldowns", query: q}, http.StatusNoContent)
	return err
}

// ClearTarget ends the cooldowns for target on every proxy in namespace, or in all namespaces if
// namespace is empty. target is a host name in any form that CanonicalTarget accepts. Gateways also
// forget which groups of proxies the site has blocked. It blocks, and retries transient failures
// for 10 s. The error is one that names an invalid argument, *APIError or the context's error.
func (c *Client) ClearTarget(ctx context.Context, namespace, target string) error {
	host, err := CanonicalTarget(target)
	if err != nil {
		return err
	}

	q := url.Values{}
	if namespace != "" {
		q.Set("namespace", namespace)
	}

	_, err = c.do(ctx,
		call{method: http.MethodDelete, path: "/v1/targets/" + url.PathEscape(host) + "/cooldowns", query: q},
		http.StatusNoContent)
	return err
}

// objectName rejects a namespace or name that would change the structure of the URL path, such as
// "" or "..".
func objectName(namespace, name string) error {
	for _, s := range []string{namespace, name} {
		if s == "" || s == "." || s == ".." || strings.Contains(s, "/") {
			return fmt.Errorf("client: %q is not the name of a namespace or proxy", s)
		}
	}
	return nil
}

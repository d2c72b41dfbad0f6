package client

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// LeaseInfo describes an active lease. Its Proxy has no credentials.
type LeaseInfo struct {
	ID    string
	Proxy Proxy
	// Exit is the opaque name of the exit on a rotating proxy, and otherwise empty.
	Exit string
	// Target and Session are empty if the lease was requested without them.
	Target, Session string
	// ExpiresAt is on the server's clock.
	ExpiresAt time.Time
}

// Leases returns the active leases of the token's principal, including the leases of other
// processes. The iterator blocks while it fetches each page, and stops after the first error:
// *APIError, ErrBadAnswer or the context's error.
func (c *Client) Leases(ctx context.Context) iter.Seq2[LeaseInfo, error] {
	return entries(ctx, c, "leases", defaultPageSize, nil, wireLeaseInfo.info)
}

type wireLeaseInfo struct {
	LeaseID   string    `json:"leaseID"`
	Proxy     wireProxy `json:"proxy"`
	Exit      string    `json:"exit"`
	Target    string    `json:"target"`
	Session   string    `json:"session"`
	ExpiresAt time.Time `json:"expiresAt"`
}

func (w wireLeaseInfo) info() (LeaseInfo, error) {
	w.Proxy.Auth = nil
	p, err := w.Proxy.proxy("proxy.")
	return LeaseInfo{
		ID:        w.LeaseID,
		Proxy:     p,
		Exit:      w.Exit,
		Target:    w.Target,
		Session:   w.Session,
		ExpiresAt: w.ExpiresAt,
	}, err
}

// Cooldown is a period in which a proxy is not leased for a target. It starts when a ban or rate
// limit is reported for the proxy, or for another proxy with the same exit address.
type Cooldown struct {
	Namespace, Name string
	// Address is the proxy's host and port. It is empty if the proxy has none.
	Address string
	// ExitAddress is empty if it is unknown.
	ExitAddress string
	// Target is empty if the cooldown applies to every target.
	Target string
	Result Result
	// Until is on the server's clock.
	Until time.Time
}

// CooldownOptions filter the result of Client.Cooldowns.
type CooldownOptions struct {
	// Namespace and Name select one proxy. Set both or neither.
	Namespace, Name string
	// Target selects the cooldowns that apply to this host name, including cooldowns that apply to
	// every target.
	Target string
}

// Cooldowns returns the cooldowns of the proxies that the token may see, sorted by proxy and
// target. The iterator blocks while it fetches each page, and stops after the first error:
// *APIError, ErrBadAnswer, the context's error, or an error that names an invalid option.
func (c *Client) Cooldowns(ctx context.Context, o CooldownOptions) iter.Seq2[Cooldown, error] {
	query, err := o.query()
	if err != nil {
		return func(yield func(Cooldown, error) bool) { yield(Cooldown{}, err) }
	}

	type wire struct {
		Proxy       string    `json:"proxy"`
		Address     string    `json:"address"`
		ExitAddress string    `json:"exitAddress"`
		Target      string    `json:"target"`
		Result      Result    `json:"result"`
		Until       time.Time `json:"until"`
	}

	return entries(ctx, c, "cooldowns", maxPageSize, query, func(w wire) (Cooldown, error) {
		namespace, name, ok := strings.Cut(w.Proxy, "/")
		if !ok {
			return Cooldown{}, wrong("cooldowns[].proxy", "is not namespace/name")
		}

		return Cooldown{
			Namespace:   namespace,
			Name:        name,
			Address:     w.Address,
			ExitAddress: w.ExitAddress,
			Target:      w.Target,
			Result:      w.Result,
			Until:       w.Until,
		}, nil
	})
}

func (o CooldownOptions) query() (url.Values, error) {
	q := url.Values{}
	if o.Namespace != "" || o.Name != "" {
		if err := objectName(o.Namespace, o.Name); err != nil {
			return nil, err
		}
		q.Set("proxy", o.Namespace+"/"+o.Name)
	}

	if o.Target != "" {
		host, err := CanonicalTarget(o.Target)
		if err != nil {
			return nil, err
		}
		q.Set("target", host)
	}
	return q, nil
}

// entries iterates over the paginated list at /v1/<name> and converts each item. It halves the page
// size if a response is too large.
func entries[W, T any](
	ctx context.Context, c *Client, name string, pageSize int, query url.Values, convert func(W) (T, error),
) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var none T
		q := url.Values{}
		maps.Copy(q, query)
		for size := pageSize; ; {
			q.Set("limit", strconv.Itoa(size))
			page, next, err := fetchPage[W](ctx, c, name, q)
			if errors.Is(err, errAnswerTooLarge) && size > 1 {
				size /= 2
				continue
			}
			if err != nil {
				yield(none, err)
				return
			}

			for _, w := range page {
				if entry, err := convert(w); !yield(entry, err) || err != nil {
					return
				}
			}

			if next == "" {
				return
			}
			q.Set("continue", next)
		}
	}
}

func fetchPage[W any](ctx context.Context, c *Client, name string, q url.Values) (page []W, next string, err error) {
	a, err := c.do(ctx, call{method: http.MethodGet, path: "/v1/" + name, query: q}, http.StatusOK)
	if err != nil {
		return nil, "", err
	}

	var fields map[string]json.RawMessage
	if err := decode(a.body, &fields); err != nil {
		return nil, "", err
	}
	if json.Unmarshal(fields[name], &page) != nil {
		return nil, "", wrong(name, "is missing or malformed")
	}
	if raw, ok := fields["continue"]; ok &&
		(json.Unmarshal(raw, &next) != nil || len(next) > maxContinue || next == q.Get("continue")) {
		return nil, "", wrong("continue", "is not a new token")
	}
	return page, next, nil
}

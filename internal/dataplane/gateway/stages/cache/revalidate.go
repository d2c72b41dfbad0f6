package cache

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// revalidate asks the site, through the exit that req would use anyway, whether the entry stale is
// still current. It releases stale, unless the returned response uses the body of that entry.
func (s *Stage) revalidate(
	ctx context.Context, req *pipeline.Request, stale *entry, f *fill,
) (*message.Response, *message.Failure) {
	var served *message.Response
	defer func() {
		if served == nil {
			s.store.release(stale)
		}
	}()

	// The front end keeps using the client's own request, so the later stages get a copy.
	req.Request = stale.validator.addTo(f.request, stale.conditions)
	resp, failed := s.next.RoundTrip(ctx, req)
	switch {
	case failed != nil:
		return nil, failed
	case resp.Status == http.StatusOK:
		if validatorOf(&resp.Head) == stale.validator {
			s.store.limitConditions(f.key, stale, stale.validator.afterIgnored())
		}
		return s.collect(req, resp, f), nil
	case resp.Status != http.StatusNotModified:
		return resp, nil
	case !stale.validator.matches(&resp.Head):
		discard(resp)
		s.store.limitConditions(f.key, stale, noConditions)
		req.Request = f.request
		req.Reason = req.Reason.Again()
		return s.fetch(ctx, req, f)
	}

	served = s.confirm(req, stale, resp, f)
	return served, nil
}

// discard reads and closes a 304 response, because its connection is only reused once the empty
// body has been read. Copy bounds the reading, because an HTTP/2 site can send content all the
// same, or leave the stream open.
func discard(notModified *message.Response) {
	notModified.Copy(1)
	notModified.Body.Close()
}

// confirm closes a 304 that matches stale, updates the store, and returns the response for the client.
func (s *Stage) confirm(req *pipeline.Request, stale *entry, notModified *message.Response, f *fill) *message.Response {
	updated := *stale
	updated.fields = updatedFields(stale, &notModified.Head)
	head := updated.head(append(perResponseFields(&notModified.Head), cacheStatus("fwd=stale; fwd-status=304"))...)
	informed := notModified.Informed
	discard(notModified)

	if isTrusted(req) {
		s.renew(updated, &head, req.Record.Arrived, f)
	}

	try, size := req.LastTry, int64(len(stale.body.content))
	saved := gatewayapi.CacheUse{Hits: 1, SavedBytes: size, SavedCost: new(money.Till).Bytes(size, try.Proxy().PerGB)}
	s.o.Usage.AddCacheUse(try.UsageKey(), saved)
	req.Tracked.AddCacheUse(saved)
	req.Record.Ending.Status = http.StatusOK
	return &message.Response{Head: head, Body: &replayed{store: s.store, entry: stale}, Informed: informed}
}

// renew stores the entry e with the terms of reuse that follow from head, which a 304 response has
// updated. It drops e if that head forbids storing it.
func (s *Stage) renew(e entry, head *message.Head, requested time.Time, f *fill) {
	reuse, isStorable := termsOf(&f.request.Head, head, requested, s.o.Clock.Now())
	if !isStorable || sizeOf(e.fields) > maxFieldsSize {
		s.store.remove(f.key, &e)
		return
	}

	if e.setsCookie {
		// A site can omit its cookie for a client that already has it, but the next client needs a
		// cookie.
		reuse = reuse.withCookie()
	}
	e.terms = reuse
	s.store.update(f.key, e)
}

// updatedFields returns a copy of the header fields of e, in which the fields of a 304 response
// replace the old fields at the same positions, as in RFC 9111, section 3.2. The 304 can add names
// to Vary but not remove any, because servers leave out the names that only their compression adds.
func updatedFields(e *entry, notModified *message.Head) []message.Field {
	fresh := message.Head{Fields: slices.DeleteFunc(storedFields(notModified), describesContent)}
	var updated message.Head
	for _, old := range e.fields {
		switch {
		case fresh.Find(old.Name) == nil && !old.Is("Date"):
			// The old Date is dropped, because a 304 without a date counts as generated when it
			// arrives.
			updated.Fields = append(updated.Fields, old)
		case updated.Find(old.Name) == nil:
			updated.Fields = append(updated.Fields,
				fieldsWhere(fresh.Fields, func(f message.Field) bool { return f.Is(old.Name) })...)
		}
	}

	added := fieldsWhere(fresh.Fields, func(f message.Field) bool { return updated.Find(f.Name) == nil })
	for _, name := range itemsOf(notModified, "Vary") {
		if !slices.ContainsFunc(e.vary, func(known string) bool { return strings.EqualFold(known, name) }) {
			added = append(added, message.Field{Name: "Vary", Value: name})
		}
	}
	return append(updated.Fields, added...)
}

// describesContent reports whether the stored body depends on the header field f, in which case no
// 304 response may replace the field.
func describesContent(f message.Field) bool {
	return slices.ContainsFunc([]string{
		"Content-Encoding", "Content-Range", "Content-Type", "ETag", "Last-Modified", "Vary",
	}, f.Is)
}

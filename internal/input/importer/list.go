package importer

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxylist"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/filewatch"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// missesToDrop is from how many refreshes in a row a Proxy must be missing to be dropped
	// although it works.
	missesToDrop = 3
	// A file is read when it has not changed for settleTime. It is also compared at rereadInterval,
	// for the file systems that report no changes.
	settleTime, rereadInterval = time.Second, 2 * time.Second
	// checkInterval is how often a List looks whether a refresh is due.
	checkInterval = 250 * time.Millisecond
)

// destination has the objects of a List.
type destination interface {
	load(ctx context.Context, source string) (state, error)
	apply(ctx context.Context, p *plan) error
}

// List is an import that is repeated. A vendor may renew all entries at once, so a refresh adds the
// new ones, and keeps a missing one until it fails or has been missing three times. A List is not
// safe for concurrent use.
type List struct {
	o           *options
	namespace   string
	destination destination
	schedule    schedule
	// misses counts the refreshes in a row from which a Proxy was missing, by its name.
	misses map[string]int
	// skipped is the last warning about invalid entries, which a refresh does not repeat.
	skipped string
	// outage is nil unless the List has started from the last good list.
	outage *outage
}

// Proxies returns those of a List from Flags.Open, in a new slice. It must be called before Deliver.
// A nil List has none.
func (l *List) Proxies() []*v1alpha1.Proxy {
	if l != nil {
		if m, ok := l.destination.(*memory); ok {
			return sortedByName(m.proxies)
		}
	}
	return nil
}

// Deliver passes the objects of a List from Flags.Open to set, now and after each change.
func (l *List) Deliver(set func([]*v1alpha1.Proxy, []*corev1.Secret)) {
	m, ok := l.destination.(*memory)
	if !ok {
		return
	}

	m.changed = set
	m.deliver()
	if l.schedule.every == 0 && !l.schedule.watchesFiles {
		// Only a refresh needs the objects, which are 3 kB for each proxy.
		*m = *newMemory()
	}
}

// refresh reads the list, and applies it. failing names the Proxies that are Unhealthy. If the list
// is invalid, nothing changes.
func (l *List) refresh(ctx context.Context, failing sets.Set[string], warn func(string)) (*plan, error) {
	if isRegular(l.o.credentialsFile) {
		if err := l.o.loadCredentials(); err != nil {
			return nil, err
		}
	}

	c, err := l.o.read(ctx, nil, io.Discard)
	if err != nil {
		return nil, err
	}

	p, err := l.apply(ctx, c.entries, failing)
	if err != nil {
		return nil, err
	}

	skipped := skippedNotice(c.skipped)
	if skipped != "" && skipped != l.skipped {
		warn(skipped)
	}
	l.skipped = skipped
	if warning := l.o.saveLastList(c); warning != "" {
		warn(warning)
	}
	return p, nil
}

func (l *List) apply(ctx context.Context, entries []proxylist.Entry, failing sets.Set[string]) (*plan, error) {
	if err := l.o.addAttributes(entries); err != nil {
		return nil, err
	}

	current, err := l.destination.load(ctx, l.o.source)
	if err != nil {
		return nil, err
	}

	misses, pruning := map[string]int{}, *l.o
	pruning.prune = true

	// Without --refresh, no download follows the one that replaces the last good list, so a spared
	// Proxy would stay for good.
	isLast := l.schedule.usesCopy && l.schedule.every == 0
	pruning.spares = func(name string) bool {
		spared := !isLast && !failing.Has(name) && l.misses[name]+1 < missesToDrop
		if spared {
			misses[name] = l.misses[name] + 1
		}
		return spared
	}

	p := newPlan(&pruning, l.namespace, current, entries)
	if err := l.destination.apply(ctx, p); err != nil {
		return nil, err
	}
	l.misses = misses
	return p, nil
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// Follow refreshes the list until ctx ends. api shows the health of its proxies. notify gets a
// sentence about each change. After each refresh, report gets why that has failed, or "".
func (l *List) Follow(ctx context.Context, api *client.Client, notify, report func(string)) {
	var watchers sync.WaitGroup
	defer watchers.Wait()

	saved := make(chan struct{}, 1)
	if l.schedule.watchesFiles {
		for _, path := range []string{l.o.file, l.o.credentialsFile} {
			watchers.Go(func() { watch(ctx, path, saved) })
		}
	}

	succeeded := l.schedule.last
	if l.outage != nil {
		succeeded = l.outage.downloaded
		report(fmt.Sprintf("the download has failed, so the last good list, from %s, is in use: %v",
			succeeded.Format(time.DateTime), l.outage.cause))
	}

	for tick := time.Tick(checkInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-saved:
			l.schedule.fileSaved = true
		case <-tick:
		}

		if !l.schedule.isDue(time.Now(), func() bool { return l.noneWorks(ctx, api) }) {
			continue
		}

		p, err := l.refresh(ctx, l.failing(ctx, api), notify)
		l.schedule.refreshed(time.Now(), err, len(l.misses) > 0 && l.o.file != "")
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			report(fmt.Sprintf("%s has not been refreshed since %s, so its earlier proxies stay in use: %v",
				l.name(), succeeded.Format(time.DateTime), err))
			continue
		case len(p.edits()) > 0:
			notify(p.refreshSentence())
		}

		succeeded = time.Now()
		report("")
	}
}

func (l *List) name() string {
	if l.o.source == ownSource {
		return "the list"
	}
	return "the list " + l.o.source
}

// watch sends saved whenever the file at path has a new content, and once at the start.
func watch(ctx context.Context, path string, saved chan<- struct{}) {
	if !isRegular(path) { // a pipe can be read only once
		return
	}

	w := filewatch.Watcher{
		Path:     path,
		Limit:    proxylist.MaxBytes,
		Clock:    clock.RealClock{},
		Interval: rereadInterval,
		Settle:   settleTime,
	}
	w.Changed = func([]byte, error) {
		select {
		case saved <- struct{}{}:
		default:
		}
	}
	_ = w.Run(ctx) // it ends only with ctx
}

func (l *List) listOptions(healthy bool, pageSize int) client.ListOptions {
	return client.ListOptions{
		Namespace: l.namespace,
		Selector:  map[string]string{attributeSource: l.o.source},
		Healthy:   &healthy,
		PageSize:  pageSize,
	}
}

// noneWorks is false if the API cannot tell.
func (l *List) noneWorks(ctx context.Context, api *client.Client) bool {
	for range api.Proxies(ctx, l.listOptions(true, 1)) { //nolint:errcheck // a proxy and an error have the same result
		return false
	}
	return true
}

// failing leaves out the proxies about which the API cannot tell.
func (l *List) failing(ctx context.Context, api *client.Client) sets.Set[string] {
	names := sets.New[string]()
	for p, err := range api.Proxies(ctx, l.listOptions(false, 1000)) {
		if err == nil && p.Phase == string(v1alpha1.PhaseUnhealthy) {
			names.Insert(p.Name)
		}
	}
	return names
}

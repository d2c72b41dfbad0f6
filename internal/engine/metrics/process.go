package metrics

import (
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Build identifies the version and the source revision of the running program.
type Build struct{ Version, Revision string }

// RegisterProcess registers with r the gauges of the process's build and of whether it is the
// leader. leading is called at every scrape.
func RegisterProcess(r prometheus.Registerer, b Build, leading func() bool) error {
	s := &set{r: r}
	s.value("leader", "1 if this replica is the leader and may grant leases and change instances, otherwise 0. It is 0 while the leader is cut off, or its Proxies or pools are stale.", func() float64 {
		if leading() {
			return 1
		}
		return 0
	})

	s.gauge("build_info", "Always 1. The labels identify the operator's build.", "version", "revision", "goversion").
		WithLabelValues(b.Version, b.Revision, runtime.Version()).Set(1)
	return s.err()
}

// RegisterCutOff registers with r a gauge of the time since which the leader has been cut off from
// the API server. since is called at every scrape.
func RegisterCutOff(r prometheus.Registerer, since func() time.Time) error {
	s := &set{r: r}
	s.value("cut_off_since_timestamp_seconds", "Since when this leader is cut off from the API server and serves from its last state, or 0 if it is not.", func() float64 {
		if at := since(); !at.IsZero() {
			return float64(at.Unix())
		}
		return 0
	})
	return s.err()
}

// RegisterUnreadable registers with r a gauge of the time since which each kind of object cannot be
// read from the API server. since is called at every scrape, and returns the zero time for a kind
// that can be read.
func RegisterUnreadable(r prometheus.Registerer, since func() map[string]time.Time) error {
	s := &set{r: r}
	s.add(unreadable{since: since, desc: newDesc("objects_unreadable_since_timestamp_seconds",
		"Since when this replica cannot read a kind of object from the API server, or 0 if it can. A fault shows after ten seconds.", "kind")})
	return s.err()
}

type unreadable struct {
	desc  *prometheus.Desc
	since func() map[string]time.Time
}

// Describe implements prometheus.Collector.
func (u unreadable) Describe(ch chan<- *prometheus.Desc) { ch <- u.desc }

// Collect implements prometheus.Collector.
func (u unreadable) Collect(ch chan<- prometheus.Metric) {
	for kind, at := range u.since() {
		value := 0.0
		if !at.IsZero() {
			value = float64(at.Unix())
		}
		ch <- prometheus.MustNewConstMetric(u.desc, prometheus.GaugeValue, value, kind)
	}
}

// RegisterElection replaces controller-runtime's leader election gauge in r, because only
// client-go's elector sets that gauge. A registry accepts the same name again only with the same
// help text and label.
func RegisterElection(r prometheus.Registerer, lease string, holds func() bool) error {
	const name = "leader_election_master_status"
	const help = "Gauge of if the reporting system is master of the relevant lease, 0 indicates backup, 1 indicates master. " +
		"'name' is the string used to identify the lease. Please make sure to group by name."
	gauge := election{desc: prometheus.NewDesc(name, help, []string{"name"}, nil), lease: lease, holds: holds}
	r.Unregister(gauge)
	return r.Register(gauge)
}

type election struct {
	desc  *prometheus.Desc
	lease string
	holds func() bool
}

// Describe implements prometheus.Collector.
func (e election) Describe(ch chan<- *prometheus.Desc) { ch <- e.desc }

// Collect implements prometheus.Collector.
func (e election) Collect(ch chan<- prometheus.Metric) {
	value := 0.0
	if e.holds() {
		value = 1
	}
	ch <- prometheus.MustNewConstMetric(e.desc, prometheus.GaugeValue, value, e.lease)
}

// RegisterTokens registers with r a gauge of whether the latest content of the token file was
// loaded successfully. accepted is called at every scrape.
func RegisterTokens(r prometheus.Registerer, accepted func() bool) error {
	s := &set{r: r}
	s.value("token_file_last_reload_successful", "1 if the current token file and every team were loaded successfully, otherwise 0. Absent if neither is configured.", func() float64 {
		if accepted() {
			return 1
		}
		return 0
	})
	return s.err()
}

// Certificate is a TLS certificate that a server presents and reloads from files. Its methods do
// not block.
type Certificate interface {
	// NotAfter returns when the active certificate expires, or the zero time if that is not known.
	NotAfter() time.Time
	// Accepted reports whether the latest content of the certificate's files is the active certificate.
	Accepted() bool
}

// RegisterCertificates registers with r the expiry and reload state of each certificate, labelled
// by its use. byUse is read at every scrape and is not modified.
func RegisterCertificates(r prometheus.Registerer, byUse map[string]Certificate) error {
	s := &set{r: r}
	s.add(certificates(byUse))
	return s.err()
}

type certificates map[string]Certificate

func certificateDescs() (expiry, reload *prometheus.Desc) {
	expiry = newDesc("certificate_expiry_timestamp_seconds",
		"Expiry time of a TLS certificate loaded from files, by use: discovery, gateway-api, inspection (the CA) or metrics.", "use")
	reload = newDesc("certificate_last_reload_successful",
		"1 if the current certificate files were loaded successfully, otherwise 0. Absent if no files are configured.",
		"use")
	return expiry, reload
}

// Describe implements prometheus.Collector.
func (certificates) Describe(ch chan<- *prometheus.Desc) {
	expiry, reload := certificateDescs()
	ch <- expiry
	ch <- reload
}

// Collect implements prometheus.Collector.
func (c certificates) Collect(ch chan<- prometheus.Metric) {
	expiry, reload := certificateDescs()
	for use, certificate := range c {
		if at := certificate.NotAfter(); !at.IsZero() {
			ch <- prometheus.MustNewConstMetric(expiry, prometheus.GaugeValue, float64(at.Unix()), use)
		}
		accepted := 0.0
		if certificate.Accepted() {
			accepted = 1
		}
		ch <- prometheus.MustNewConstMetric(reload, prometheus.GaugeValue, accepted, use)
	}
}

// Spans counts the trace spans that were sent, refused or dropped. Refused spans include those for
// which the collector was unreachable.
type Spans interface {
	Sent() uint64
	Refused() uint64
	Dropped() uint64
}

// RegisterSpans registers with r the counters of sent, refused and dropped trace spans. spans is
// queried at every scrape.
func RegisterSpans(r prometheus.Registerer, spans Spans) error {
	s := &set{r: r}
	s.add(traces{spans})
	return s.err()
}

type traces struct{ Spans }

func spansDesc() *prometheus.Desc {
	return newDesc("trace_spans_total",
		"Trace spans by result: sent, refused (the collector rejected them or was unreachable) or "+
			"dropped (the export queue was full).", "result")
}

// Describe implements prometheus.Collector.
func (traces) Describe(ch chan<- *prometheus.Desc) { ch <- spansDesc() }

// Collect implements prometheus.Collector.
func (t traces) Collect(ch chan<- prometheus.Metric) {
	for result, n := range map[string]uint64{"sent": t.Sent(), "refused": t.Refused(), "dropped": t.Dropped()} {
		ch <- counterOf(spansDesc(), n, result)
	}
}

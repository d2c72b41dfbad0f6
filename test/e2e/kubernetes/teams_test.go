//go:build e2e

package kubernetes

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
)

const (
	plainSample = "config/samples/crawler_cronjob.yaml"
	epxSample   = "config/samples/crawler_epx_cronjob.yaml"
	// reloadIn is the time limit for a change to reach a Pod's volume and take effect.
	reloadIn = 3 * time.Minute
)

// teamValues add the gateway, inspection and teams to chartValues.
const teamValues = `gateway: {enabled: true, replicas: 1, drainSeconds: 1, flags: {allow-destinations: %s/32}}
inspection: {enabled: true, siteCA: {existingConfigMap: site-ca}}
teams: {entries: [%s]}
`

// endlessCrawl makes new connections until one page fails.
const endlessCrawl = `while curl -sS --fail --fail-early --rate 2/s "$0?[1-2]"; do :; done; exit 1`

// teams is a release with two namespaces that have one proxy each.
type teams struct {
	*release
	shop, news *fleet
	// hosts stand in for the cluster's DNS, which hack/cluster lacks.
	hosts []corev1.HostAlias
}

func TestTeams_CrawlWithOneEntryInTheValues(t *testing.T) {
	r := newRelease(t)
	m := &teams{release: r, shop: r.fleet, news: newFleet(t)}
	m.installFor("{namespace: " + m.shop.namespace + "}")
	shopExit, newsExit := m.addProxy(m.shop), m.addProxy(m.news)

	// The crawlers do not trust the website's certificate, so only an inspected request succeeds.
	for _, sample := range []string{plainSample, epxSample} {
		m.wantOnePage(sample, shopExit)
	}
	proved(t, "with one entry in the values, both sample CronJobs get an inspected HTTPS page through the team's proxy")

	pages := m.changeCA()
	m.wantOnePage(plainSample, shopExit)
	proved(t, "Jobs with and without epx run get %d pages across the documented change of the CA, and lose none", pages)

	rotated := m.proxyURL(m.shop)
	m.apply(fmt.Sprintf("{namespace: %s, generation: 2}, {namespace: %s}", m.shop.namespace, m.news.namespace))
	m.refreshVolumes(m.system)
	wait(t, reloadIn, "the new tokens", func() string {
		if m.proxyURL(m.shop) == rotated || m.proxyURL(m.news) == "" {
			return "the Secrets have not changed"
		}
		return ""
	})
	for f, exit := range map[*fleet]string{m.shop: shopExit, m.news: newsExit} {
		wait(t, time.Minute, "a page through the team's own proxy", func() string {
			if status, from := m.request(m.proxyURL(f), ""); !strings.HasPrefix(from, exit+":") {
				return fmt.Sprintf("status %d from %q", status, from)
			}
			return ""
		})
	}
	if status, _ := m.request(rotated, ""); status != http.StatusForbidden {
		t.Fatalf("the rotated token gets %d", status)
	}
	if status, from := m.request(m.proxyURL(m.shop), ",wait=0,namespace="+m.news.namespace); status < 400 {
		t.Fatalf("the proxy of another team gives %d from %s", status, from)
	}
	proved(t, "a team can use neither the proxy of another team nor its rotated token")

	m.wantQuotaToHold()
	proved(t, "the guide's ResourceQuota limits a team's Proxies")
}

// read returns a file of the repository, with the names of this release.
func (m *teams) read(path string) string {
	m.t.Helper()
	text, err := os.ReadFile("../../../" + path)
	must(m.t, err)
	return strings.NewReplacer(
		"registry.example.com/egress-proxies-operator:my-build", m.operator, "curlimages/curl", m.curl,
		"https://shop.example/", m.secure(), operatorNamespace, m.system,
		"name: egress-proxies", "name: "+releaseName, "egress-proxies-inspection-ca", releaseName+"-inspection-ca",
	).Replace(string(text))
}

// apply installs or upgrades the release with these entries.
func (m *teams) apply(entries string) {
	m.t.Helper()
	file := m.home + "/teams.yaml"
	must(m.t, os.WriteFile(file, fmt.Appendf(nil, teamValues, m.targetIP, entries), 0o600))
	both := "{" + m.shop.namespace + "," + m.news.namespace + "}"
	m.helm("upgrade", "--install", releaseName, "charts/egress-proxies-operator", "--values", m.values, "--values", file,
		"--set", "providers.kubernetes.namespaces="+both, "--set", "providers.entries[0].kubernetes.namespaces="+both)
}

func (m *teams) installFor(entries string) {
	t, ctx := m.t, m.t.Context()
	conn, err := m.dial(ctx, "tcp", m.targetIP+":8443")
	must(t, err)
	site := tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	defer site.Close()
	must(t, site.HandshakeContext(ctx))
	siteCA := authority.Encode(site.ConnectionState().PeerCertificates[1:])
	must(t, m.client.Create(ctx, &corev1.ConfigMap{Namespace: m.system, Name: "site-ca", Data: map[string]string{"ca.crt": string(siteCA)}}))

	m.apply(entries)
	services := &corev1.ServiceList{}
	must(t, m.client.List(ctx, services, client.InNamespace(m.system)))
	for _, s := range services.Items {
		m.hosts = append(m.hosts, corev1.HostAlias{IP: s.Spec.ClusterIP, Hostnames: []string{s.Name + "." + s.Namespace + ".svc"}})
	}

	gateway := &appsv1.Deployment{}
	must(t, m.client.Get(ctx, client.ObjectKey{Namespace: m.system, Name: releaseName + "-gateway"}, gateway))
	patch := client.MergeFrom(gateway.DeepCopy())
	gateway.Spec.Template.Spec.HostAliases = m.hosts
	must(t, m.client.Patch(ctx, gateway, patch))
	wait(t, reloadIn, "a ready gateway", func() string {
		if m.gateway() == nil {
			return "there is none"
		}
		return ""
	})
}

// gateway returns the gateway's Pod, or nil if it is not ready.
func (m *teams) gateway() *corev1.Pod {
	for _, pod := range m.operatorPods() {
		if pod.Labels["app.kubernetes.io/name"] == gatewayDeployment && pod.Spec.HostAliases != nil && ready(&pod) {
			return &pod
		}
	}
	return nil
}

func (m *teams) newProxy(f *fleet, name string) *v1alpha1.Proxy {
	p := &v1alpha1.Proxy{Namespace: f.namespace, Name: name, Spec: f.spec()}
	p.Spec.Provider = releaseName
	return p
}

// addProxy returns the exit address of a new proxy.
func (m *teams) addProxy(f *fleet) string {
	must(m.t, m.client.Create(m.t.Context(), m.newProxy(f, "a")))
	p, _ := f.waitReady("a", 1)
	return f.pod(p).Status.PodIP
}

// startJob applies a sample in the namespace shop, and starts its Job. A script replaces the
// crawler's own command.
func (m *teams) startJob(sample, script string) *batchv1.Job {
	m.t.Helper()
	cron := &batchv1.CronJob{}
	must(m.t, yaml.UnmarshalStrict([]byte(m.read(sample)), cron))
	cron.Namespace = m.shop.namespace
	must(m.t, m.client.Create(m.t.Context(), cron, client.DryRunAll))

	job := &batchv1.Job{Namespace: cron.Namespace, GenerateName: cron.Name + "-", Spec: cron.Spec.JobTemplate.Spec}
	job.Spec.BackoffLimit = new(int32(0))
	pod := &job.Spec.Template.Spec
	pod.HostAliases, pod.TerminationGracePeriodSeconds = m.hosts, new(int64(1))

	if crawler := &pod.Containers[0]; script != "" && sample == epxSample {
		crawler.Args = []string{"sh", "-c", script, m.secure()}
	} else if script != "" {
		crawler.Command = []string{"sh", "-c", script, m.secure()}
	}
	must(m.t, m.client.Create(m.t.Context(), job))
	return job
}

// awaitJob waits until the Job's log satisfies done, and fails as soon as its Pod has failed.
func (m *teams) awaitJob(job *batchv1.Job, what string, done func(phase corev1.PodPhase, log string) bool) (log string) {
	m.t.Helper()
	wait(m.t, reloadIn, job.Name+": "+what, func() string {
		pods := &corev1.PodList{}
		must(m.t, m.client.List(m.t.Context(), pods, client.InNamespace(job.Namespace), client.MatchingLabels{batchv1.JobNameLabel: job.Name}))
		if len(pods.Items) == 0 {
			return "it has no Pod"
		}

		pod := &pods.Items[0]
		if log = m.logOf(pod); pod.Status.Phase == corev1.PodFailed {
			m.t.Fatalf("%s has failed: %s\n%s", pod.Name, podProblems(pod), log)
		}
		if !done(pod.Status.Phase, log) {
			return podProblems(pod) + "\n" + log[max(0, len(log)-1000):]
		}
		return ""
	})
	return log
}

// logOf returns the API server's error text if the container has not started.
func (m *teams) logOf(pod *corev1.Pod) string {
	log, _ := m.kube.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, &corev1.PodLogOptions{}).DoRaw(m.t.Context())
	return string(log)
}

func (m *teams) wantOnePage(sample, exit string) {
	m.t.Helper()
	log := m.awaitJob(m.startJob(sample, ""), "its end", func(phase corev1.PodPhase, _ string) bool { return phase == corev1.PodSucceeded })
	if !strings.Contains(log, `"from":"`+exit+":") || strings.Contains(log, "epx:") {
		m.t.Fatalf("%s printed this, want a page through %s and no notice:\n%s", sample, exit, log)
	}
}

// awaitPages waits until a running Job has got some more pages, and returns its total.
func (m *teams) awaitPages(job *batchv1.Job) (pages int) {
	m.t.Helper()
	before := -1
	m.awaitJob(job, "further pages", func(_ corev1.PodPhase, log string) bool {
		if pages = strings.Count(log, `"from"`); before < 0 {
			before = pages
		}
		return pages >= before+4
	})
	return pages
}

// changeCA follows the installation guide while Jobs run, and returns the number of their pages. Both
// samples begin before the first step: curl reads the ConfigMap for each page, and epx run only once.
func (m *teams) changeCA() (pages int) {
	t := m.t
	const publish, awaitJobs, switchKey, withdraw = 0, 1, 2, 3
	_, section, _ := strings.Cut(m.read("docs/getting-started/install.md"), "\n### Change the CA\n")
	steps := regexp.MustCompile("(?s)```console\n(.*?)```").FindAllStringSubmatch(section, withdraw+1)
	kubectl, err := assets.EnsureKubectl(t.Context(), os.Stderr)
	must(t, err)
	log, err := os.Create(m.home + "/steps.log")
	must(t, err)
	defer log.Close()
	output := func() string { text, _ := os.ReadFile(log.Name()); return string(text) }
	run := func(step int) error {
		script := strings.NewReplacer("\n$ ", "\n", "-n shop", "-n "+m.shop.namespace).Replace("\n" + steps[step][1])
		cmd := exec.CommandContext(t.Context(), "bash", "-euc", script)
		cmd.Dir, cmd.Env = m.home, append(os.Environ(), "PATH="+kubectl+":"+os.Getenv("PATH"))
		cmd.Stdout, cmd.Stderr = log, log
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("%s: %w\n%s", script, err, output())
		}
		return nil
	}

	older := []*batchv1.Job{m.startJob(plainSample, endlessCrawl), m.startJob(epxSample, endlessCrawl)}
	for _, job := range older {
		m.awaitPages(job)
	}
	must(t, run(publish))
	m.refreshVolumes(m.system)
	m.awaitCAs(2)

	// The chart's CA needs no wait, so the steps go on while this command is tested.
	waited := make(chan error, 1)
	go func() { waited <- run(awaitJobs) }()
	wait(t, reloadIn, "the wait naming an older Job", func() string {
		if !strings.Contains(output(), "pod/"+older[1].Name) {
			return "the output is " + output()
		}
		return ""
	})
	newer := m.startJob(epxSample, endlessCrawl)
	all := append([]*batchv1.Job{newer}, older...)
	m.awaitPages(newer)

	issued := func() int { return strings.Count(m.logOf(m.gateway()), "got a certificate for inspection") }
	for _, step := range []int{switchKey, withdraw} {
		before := issued()
		must(t, run(step))
		m.refreshVolumes(m.system)
		wait(t, reloadIn, "a new certificate for the gateway", func() string {
			if issued() <= before {
				return "it has logged none"
			}
			return ""
		})
		for _, job := range all {
			m.awaitPages(job)
		}
	}
	m.awaitCAs(1)

	end := func(job *batchv1.Job) {
		pages += m.awaitPages(job)
		must(t, m.client.Delete(t.Context(), job, client.PropagationPolicy("Background")))
	}
	for _, job := range older {
		if len(waited) > 0 {
			t.Fatalf("the wait for older Jobs has ended before %s, with %v", job.Name, <-waited)
		}
		end(job)
	}
	wait(t, reloadIn, "the end of the wait for older Jobs", func() string {
		if len(waited) == 0 {
			return "it still runs"
		}
		return ""
	})
	must(t, <-waited)
	end(newer)
	return pages
}

// awaitCAs waits until the team's ConfigMap has this many CAs for inspection.
func (m *teams) awaitCAs(want int) {
	m.t.Helper()
	wait(m.t, reloadIn, fmt.Sprint(want, " CAs in the team's ConfigMap"), func() string {
		bundle := &corev1.ConfigMap{}
		must(m.t, m.client.Get(m.t.Context(), client.ObjectKey{Namespace: m.shop.namespace, Name: releaseName}, bundle))
		if got := strings.Count(bundle.Data["inspection-ca.crt"], "BEGIN"); got != want {
			return fmt.Sprint("it has ", got)
		}
		return ""
	})
	m.refreshVolumes(m.shop.namespace)
}

// refreshVolumes changes the Pods of a namespace, so that the kubelet does not wait for up to a minute
// before it updates their volumes.
func (m *teams) refreshVolumes(namespace string) {
	pods := &corev1.PodList{}
	must(m.t, m.client.List(m.t.Context(), pods, client.InNamespace(namespace)))
	patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"metadata":{"annotations":{"refreshed":"%d"}}}`, time.Now().UnixNano()))
	for _, pod := range pods.Items {
		must(m.t, client.IgnoreNotFound(m.client.Patch(m.t.Context(), &pod, patch)))
	}
}

// proxyURL returns the proxy variable in a team's Secret, or "" while that is empty.
func (m *teams) proxyURL(f *fleet) string {
	s := &corev1.Secret{}
	must(m.t, m.client.Get(m.t.Context(), client.ObjectKey{Namespace: f.namespace, Name: releaseName}, s))
	return string(s.Data["http_proxy"])
}

// request fetches a page with the credentials of a proxy URL, and further parameters.
func (m *teams) request(proxy, parameters string) (status int, from string) {
	m.t.Helper()
	u, err := url.Parse(proxy)
	must(m.t, err)
	password, _ := u.User.Password()
	u.Host, u.User = m.gateway().Status.PodIP+":3128", url.UserPassword(u.User.Username()+parameters, password)

	status, seen, err := m.fetch(m.browser(http.ProxyURL(u)), m.site())
	must(m.t, err)
	return status, seen.From
}

// wantQuotaToHold lowers the guide's quota to the one Proxy that the team has.
func (m *teams) wantQuotaToHold() {
	text := regexp.MustCompile("(?s)apiVersion: v1\nkind: ResourceQuota\n[^`]*").FindString(m.read("docs/guides/cluster-crawler.md"))
	quota := &corev1.ResourceQuota{Namespace: m.shop.namespace}
	must(m.t, yaml.UnmarshalStrict([]byte(strings.Replace(text, `"10"`, `"1"`, 1)), quota))
	must(m.t, m.client.Create(m.t.Context(), quota))

	wait(m.t, reloadIn, "a second Proxy being refused", func() string {
		err := m.client.Create(m.t.Context(), m.newProxy(m.shop, "b"), client.DryRunAll)
		if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), "exceeded quota") {
			return fmt.Sprint("its creation ends with ", err)
		}
		return ""
	})
}

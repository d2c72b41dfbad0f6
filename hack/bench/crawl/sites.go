package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	siteCount = 10_000
	// idleTime is how long the operator's CPU time is measured, before its memory is read. Go
	// collects garbage every two minutes even in an idle program, so a shorter time would contain a
	// collection only by chance.
	idleTime = 2 * time.Minute
)

// measureSites compares the idle operator before and after many Sites with rate limits are created.
func measureSites(ctx context.Context, sandbox *harness.Sandbox) error {
	crawls, err := newCrawls(ctx, sandbox, []row{{name: "idle", exits: 1}}, true)
	if err != nil {
		return err
	}
	s, err := startSystem(ctx, sandbox, crawls)
	if err != nil {
		return err
	}
	operator, err := s.operator()
	if err != nil {
		return err
	}
	c, err := s.kubeClient()
	if err != nil {
		return err
	}

	without := measureIdle(ctx, operator)

	harness.Note("creating %d Sites", siteCount)
	if err := createSites(ctx, c); err != nil {
		return err
	}
	before, err := siteVersions(ctx, c)
	if err != nil {
		return err
	}

	with := measureIdle(ctx, operator)
	after, err := siteVersions(ctx, c)
	if err != nil {
		return err
	}

	written := 0
	for name, version := range after {
		if before[name] != version {
			written++
		}
	}

	harness.Note("without Sites: %+v; with them: %+v", without, with)
	return errors.Join(
		harness.AtLeast("sites_with_status", siteCount, "Sites whose status the operator has written").Report(float64(len(before))),
		harness.AtMost("sites_resident_mib", 20, "resident memory, apart from mapped files, that the Sites add to the operator").Report(with.residentMiB-without.residentMiB),
		harness.AtMost("sites_idle_cpu_percent", 0.1, "share of a core that they add while idle, where 0.1 is the noise").Report(with.cpuPercent-without.cpuPercent),
		harness.AtMost("sites_idle_writes", 0, "Sites that were written while idle").Report(float64(written)))
}

type idleCost struct{ residentMiB, cpuPercent float64 }

func measureIdle(ctx context.Context, operator harness.Process) idleCost {
	harness.Note("measuring the idle operator")
	harness.Wait(ctx, settleTime)
	before := operator.CPUSeconds()
	harness.Wait(ctx, idleTime)
	return idleCost{
		residentMiB: operator.AnonymousKiB() / 1024,
		cpuPercent:  100 * (operator.CPUSeconds() - before) / idleTime.Seconds(),
	}
}

func (s *system) kubeClient() (kube.Client, error) {
	config, err := clientcmd.BuildConfigFromFlags("", s.Dir.Kubeconfig())
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		return nil, err
	}
	return kube.New(config, kube.Options{Scheme: scheme})
}

// createSites creates Sites as kubectl apply would, and waits until all have a status.
func createSites(ctx context.Context, c kube.Client) error {
	err := harness.Each(ctx, siteCount, 8, func(i int) error {
		name := fmt.Sprintf("shop-%05d.example", i)
		s := &v1alpha1.Site{
			Namespace: metav1.NamespaceDefault, Name: name, Labels: map[string]string{"team": "shops"},
			Spec: v1alpha1.SiteSpec{
				Hosts: []v1alpha1.SiteHost{v1alpha1.SiteHost(name)}, RateLimit: v1alpha1.SiteRateLimit{Total: "20/s", PerExit: "30/m"},
			},
		}
		applied, err := json.Marshal(s)
		if err != nil {
			return err
		}
		s.Annotations = map[string]string{corev1.LastAppliedConfigAnnotation: string(applied)}
		return c.Create(ctx, s)
	})

	for done := map[string]string{}; err == nil && len(done) < siteCount; {
		harness.Wait(ctx, 15*time.Second)
		done, err = siteVersions(ctx, c)
		harness.Note("%d have a status", len(done))
	}
	return err
}

// siteVersions returns the resource version of each Site that has a status.
func siteVersions(ctx context.Context, c kube.Client) (map[string]string, error) {
	var all v1alpha1.SiteList
	err := c.List(ctx, &all)
	versions := map[string]string{}
	for i := range all.Items {
		if s := &all.Items[i]; s.Status.ObservedGeneration == s.Generation {
			versions[s.Name] = s.ResourceVersion
		}
	}
	return versions, err
}

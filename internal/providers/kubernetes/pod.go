package kubernetes

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	container = "squid"
	portName  = "proxy"
	runVolume = "run"
	// labelPool has the same value on the Pods of one pool.
	labelPool = "proxy-operator-pool"
	// authVolume is the volume with the credentials. A Pod has it if and only if its proxy requires
	// authentication.
	authVolume = "auth"
	// proxyUser is the UID and GID of the user "proxy" on Debian and Ubuntu.
	proxyUser = 13

	// stopGrace is the Pod's termination grace period in seconds. It must exceed Squid's
	// shutdown_lifetime of one second.
	stopGrace = 5
	// unprivilegedPorts is the lowest port that a non-root process may bind, unless the Pod lowers
	// it with a sysctl.
	unprivilegedPorts = 1024
)

// meta returns the ObjectMeta that an instance's Pod and Secret share.
func (p *Provider) meta(at place, req provider.CreateRequest, m provider.Marks) metav1.ObjectMeta {
	o := metav1.ObjectMeta{Namespace: at.namespace, Name: at.name}
	putMarks(&o, m)

	// Set an owner only in the Proxy's own namespace and cluster. Elsewhere the garbage collector
	// would not find the owner and would delete the object.
	if at.namespace == req.Namespace && p.config.Kubeconfig == "" {
		o.OwnerReferences = []metav1.OwnerReference{{
			APIVersion: v1alpha1.GroupVersion().String(), Kind: kindProxy,
			Name: req.ProxyName, UID: types.UID(req.UID), Controller: new(true),
		}}
	}
	return o
}

// secret builds the Secret with the password file for Squid's authentication helper.
func (p *Provider) secret(at place, req provider.CreateRequest, m provider.Marks) (*corev1.Secret, error) {
	files, err := passwordFiles(*req.Credentials, p.hashCost)
	if err != nil {
		return nil, err
	}

	s := &corev1.Secret{
		ObjectMeta: p.meta(at, req, m),
		Type:       corev1.SecretTypeOpaque,
		Data:       files,
	}
	s.Annotations[annotationRevision] = req.Credentials.Revision
	return s, nil
}

// pod builds the instance's Pod. The password hash is not part of the Pod but is mounted from the
// Secret.
func (p *Provider) pod(at place, req provider.CreateRequest, m provider.Marks) *corev1.Pod {
	image, _ := p.image(req)
	need, _ := p.resources(req)
	squid := p.squid
	squid.port, squid.auth = req.Port, req.Credentials != nil
	pod := &corev1.Pod{ObjectMeta: p.meta(at, req, m)}
	maps.Copy(pod.Annotations, p.config.Annotations)

	pod.Spec = corev1.PodSpec{
		AutomountServiceAccountToken:  new(false),
		EnableServiceLinks:            new(false),
		TerminationGracePeriodSeconds: ptr.To[int64](stopGrace),
		RestartPolicy:                 corev1.RestartPolicyAlways,
		NodeSelector:                  maps.Clone(p.config.NodeSelector),
		Tolerations:                   p.config.Tolerations,
		TopologySpreadConstraints:     p.spread(),
		Affinity:                      affinity(req.Placement),
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot: new(true), RunAsUser: p.user(), RunAsGroup: p.user(), FSGroup: p.user(),
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
		Containers: []corev1.Container{{
			Name:      container,
			Image:     image,
			Command:   command(runDir),
			Env:       []corev1.EnvVar{{Name: configEnv, Value: squid.config()}, {Name: authScriptEnv, Value: authScript}},
			Ports:     []corev1.ContainerPort{{Name: portName, ContainerPort: req.Port, Protocol: corev1.ProtocolTCP}},
			Resources: corev1.ResourceRequirements{Requests: need.Requests, Limits: need.Limits},
			// Squid has a minute to start, and is then restarted after 30 s without a response. A
			// single failed probe has no effect, because the node may just be busy.
			StartupProbe:   probe(1, 60),
			ReadinessProbe: probe(5, 2),
			LivenessProbe:  probe(10, 3),
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
				Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
			VolumeMounts: []corev1.VolumeMount{{Name: runVolume, MountPath: runDir}},
		}},
		Volumes: []corev1.Volume{{Name: runVolume,
			EmptyDir: &corev1.EmptyDirVolumeSource{
				Medium: corev1.StorageMediumMemory, SizeLimit: new(resource.MustParse("4Mi")),
			}}},
	}

	if req.Pool != "" {
		spreadPool(pod, p.poolID(req.Namespace, req.Pool))
	}
	if req.Port < unprivilegedPorts {
		pod.Spec.SecurityContext.Sysctls = []corev1.Sysctl{{Name: "net.ipv4.ip_unprivileged_port_start", Value: "0"}}
	}
	if req.Credentials != nil {
		pod.Annotations[annotationRevision] = req.Credentials.Revision
		c := &pod.Spec.Containers[0]

		// Mount the whole directory, because the kubelet never updates a file that is mounted with
		// subPath.
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{
			Name:      authVolume,
			MountPath: authDir,
			ReadOnly:  true,
		})

		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: authVolume,
			Secret: &corev1.SecretVolumeSource{SecretName: at.name, DefaultMode: ptr.To[int32](0o440)}})
	}
	return pod
}

// user returns the Pod's user and group ID, or nil if the cluster assigns them.
func (p *Provider) user() *int64 {
	if p.config.OmitUserIDs {
		return nil
	}
	return new(int64(p.config.RunAsUser))
}

func probe(period, failures int32) *corev1.Probe {
	return &corev1.Probe{
		TCPSocket:     &corev1.TCPSocketAction{Port: intstr.FromString(portName)},
		PeriodSeconds: period, TimeoutSeconds: 5, FailureThreshold: failures,
	}
}

func (p *Provider) spread() (out []corev1.TopologySpreadConstraint) {
	for _, s := range p.config.TopologySpreadConstraints {
		out = append(out, corev1.TopologySpreadConstraint{
			TopologyKey: s.TopologyKey, MaxSkew: s.MaxSkew, WhenUnsatisfiable: s.WhenUnsatisfiable,
			LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{
				provider.LabelManaged: provider.LabelManagedValue, provider.LabelInstallation: p.owner.Installation,
			}},
		})
	}
	return out
}

// spreadPool makes the scheduler prefer a node with few Pods of the same pool, unless the configuration
// already spreads the Pod over nodes. It is only a preference, so that one node can take a whole pool.
func spreadPool(pod *corev1.Pod, pool string) {
	pod.Labels[labelPool] = pool
	if slices.ContainsFunc(pod.Spec.TopologySpreadConstraints, func(c corev1.TopologySpreadConstraint) bool {
		return c.TopologyKey == corev1.LabelHostname
	}) {
		return
	}

	pod.Spec.TopologySpreadConstraints = append(pod.Spec.TopologySpreadConstraints, corev1.TopologySpreadConstraint{
		TopologyKey: corev1.LabelHostname, MaxSkew: 1, WhenUnsatisfiable: corev1.ScheduleAnyway,
		LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{labelPool: pool}},
	})
}

// affinity returns the node affinity that restricts a Pod to the requested region and zone, or nil
// if neither is set.
func affinity(at provider.Placement) *corev1.Affinity {
	var terms []corev1.NodeSelectorRequirement
	for _, t := range []struct{ key, value string }{
		{corev1.LabelTopologyRegion, at.Region},
		{corev1.LabelTopologyZone, at.Zone},
	} {
		if t.value != "" {
			terms = append(terms, corev1.NodeSelectorRequirement{
				Key:      t.key,
				Operator: corev1.NodeSelectorOpIn,
				Values:   []string{t.value},
			})
		}
	}

	if terms == nil {
		return nil
	}

	return &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
		NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: terms}},
	}}}
}

package provider

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
)

// Keys of the ownership labels, for backends that have labels or tags. All values except the
// namespace and the name fit the strictest label format of any backend, [a-z0-9_-]{0,63}.
const (
	LabelManaged      = "proxy-operator-managed"
	LabelUID          = "proxy-operator-uid"
	LabelNamespace    = "proxy-operator-namespace"
	LabelName         = "proxy-operator-name"
	LabelInstallation = "proxy-operator-installation"
	LabelCluster      = "proxy-operator-cluster"
	LabelSpec         = "proxy-operator-spec"
	LabelAttempt      = "proxy-operator-attempt"
	// LabelManagedValue is the value that LabelManaged must have. With any other value, the
	// instance is not the operator's.
	LabelManagedValue = "true"
)

// Marks are the ownership labels of an instance: they identify its Proxy, installation and creation
// attempt. The request that creates the instance also sets them.
type Marks struct {
	UID          string `json:"uid"`
	Namespace    string `json:"namespace"`
	Name         string `json:"name"`
	Installation string `json:"installation"`
	Cluster      string `json:"cluster"`
	// Spec is the hash of the spec that the instance was created from (see SpecMark).
	Spec    string `json:"spec"`
	Attempt int64  `json:"attempt"`
}

// Owner identifies the installation of the operator that a provider belongs to.
type Owner struct {
	// Installation distinguishes operators that share a backend. It matches [a-z0-9-]{1,63}.
	Installation string
	// Cluster is derived from the identity of the Kubernetes cluster. If two clusters are given the
	// same installation ID by mistake, each still manages only its own instances.
	Cluster string
}

var ownerPart = regexp.MustCompile(`^[a-z0-9-]{1,63}$`)

// Validate returns an error for the first field that is not valid as the value of an ownership label.
func (o Owner) Validate() error {
	if !ownerPart.MatchString(o.Installation) {
		return fmt.Errorf("installation ID %q: want 1 to 63 characters of a-z, 0-9 and '-'", o.Installation)
	}
	if !ownerPart.MatchString(o.Cluster) {
		return fmt.Errorf("cluster ID %q: want 1 to 63 characters of a-z, 0-9 and '-'", o.Cluster)
	}
	return nil
}

// MarksFor returns the ownership labels that Create puts on the instance of req and ref.
func (o Owner) MarksFor(req CreateRequest, ref Ref) Marks {
	return Marks{
		UID: req.UID, Namespace: req.Namespace, Name: req.ProxyName,
		Installation: o.Installation, Cluster: o.Cluster, Spec: req.Spec, Attempt: ref.Attempt,
	}
}

// Owns reports whether the ownership labels m are complete and belong to this installation.
func (o Owner) Owns(m Marks) bool {
	return m.UID != "" && m.Attempt > 0 && m.Installation == o.Installation && m.Cluster == o.Cluster
}

// Foreign returns nil if the ownership labels m belong to this installation and to the Proxy with that
// uid. Otherwise it returns an error that explains the mismatch, which callers wrap as ErrConflict.
func (o Owner) Foreign(m Marks, uid string) error {
	switch {
	case m == Marks{}:
		return fmt.Errorf("a resource with this name exists and lacks this operator's ownership labels")
	case m.Installation != o.Installation:
		return &installationError{found: m.Installation, own: o.Installation, sameProxy: m.UID == uid}
	case m.Cluster != o.Cluster:
		return fmt.Errorf("the existing instance belongs to cluster %q, not %q", m.Cluster, o.Cluster)
	case m.UID != uid:
		return fmt.Errorf("the existing instance belongs to Proxy UID %q, not %q", m.UID, uid)
	case m.Attempt <= 0:
		return fmt.Errorf("the existing instance has attempt label %d, which is not positive", m.Attempt)
	}
	return nil
}

// installationError says that an instance has another installation's ID.
type installationError struct {
	found string
	own   string
	// sameProxy is true if the instance has the UID of the Proxy that it was looked up for.
	sameProxy bool
}

func (e *installationError) Error() string {
	return fmt.Sprintf("the existing instance belongs to installation %q, not %q", e.found, e.own)
}

// OtherInstallation returns the ID of the installation that has created a Proxy's instance, if err comes
// from Owner.Foreign and says that the instance has the Proxy's UID but another installation's ID. It
// returns "" for any other error, and for a label that is not a valid ID.
func OtherInstallation(err error) string {
	var e *installationError
	if errors.As(err, &e) && e.sameProxy && ownerPart.MatchString(e.found) {
		return e.found
	}
	return ""
}

// ToMap returns m as a map of labels, including LabelManaged.
func (m Marks) ToMap() map[string]string {
	return map[string]string{
		LabelManaged: LabelManagedValue, LabelUID: m.UID, LabelNamespace: m.Namespace, LabelName: m.Name,
		LabelInstallation: m.Installation, LabelCluster: m.Cluster, LabelSpec: m.Spec,
		LabelAttempt: strconv.FormatInt(m.Attempt, 10),
	}
}

// MarksFromMap parses the labels that ToMap wrote. ok is false if LabelManaged is missing, or if a
// required label is missing or invalid. Such an instance is not the operator's.
func MarksFromMap(labels map[string]string) (m Marks, ok bool) {
	if labels[LabelManaged] != LabelManagedValue {
		return Marks{}, false
	}

	attempt, err := strconv.ParseInt(labels[LabelAttempt], 10, 64)
	if err != nil || attempt <= 0 || labels[LabelUID] == "" ||
		labels[LabelInstallation] == "" || labels[LabelCluster] == "" {
		return Marks{}, false
	}

	return Marks{
		UID: labels[LabelUID], Namespace: labels[LabelNamespace], Name: labels[LabelName],
		Installation: labels[LabelInstallation], Cluster: labels[LabelCluster],
		Spec: labels[LabelSpec], Attempt: attempt,
	}, true
}

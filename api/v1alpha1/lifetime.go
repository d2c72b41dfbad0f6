package v1alpha1

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// LabelLifetime holds a duration such as 20m. The operator deletes a Proxy outside a pool once it is that old.
const LabelLifetime = Group + "/lifetime"

// Expired reports whether an object has outlived its LabelLifetime. Without a positive duration there, it never does.
func Expired(o metav1.Object, now time.Time) bool {
	lifetime, err := time.ParseDuration(o.GetLabels()[LabelLifetime])
	return err == nil && lifetime > 0 && now.Sub(o.GetCreationTimestamp().Time) >= lifetime
}

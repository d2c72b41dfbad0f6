package proxy

// staleSecretsMessage explains why a drifted instance keeps serving.
const staleSecretsMessage = "the instance is not replaced while the operator cannot read Secrets, because its copies may be out of date"

// usesStaleSecrets reports whether the desired state comes from a Secret that may be out of date.
// Another leader may have applied a newer version, which this one must not undo. A missing instance
// is still created, because an old password is of more use than no proxy.
func (ps *pass) usesStaleSecrets() bool {
	spec := &ps.p.Spec
	usesSecrets := spec.Auth != nil || spec.TLS != nil || spec.CloudInit != nil && spec.CloudInit.SecretRef != nil
	return usesSecrets && ps.r.secretsAreStale()
}

func (r *Reconciler) secretsAreStale() bool { return r.SecretsAreStale != nil && r.SecretsAreStale() }

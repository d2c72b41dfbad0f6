package kubernetes

// These markers declare the permissions that the manifests in config/components must grant in the
// namespaces that this provider uses. Every service account may already create
// SelfSubjectAccessReviews and read the server's version.
//
// +kubebuilder:rbac:groups="",resources=pods,verbs=get;list;watch;create;patch;delete
// +kubebuilder:rbac:groups="",resources=secrets,verbs=get;list;create;update;delete
// +kubebuilder:rbac:groups="",resources=namespaces,verbs=get
// +kubebuilder:rbac:groups="",resources=resourcequotas,verbs=list
// +kubebuilder:rbac:groups=policy,resources=poddisruptionbudgets,verbs=list;create;patch;delete

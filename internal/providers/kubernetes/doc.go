// Package kubernetes runs proxies as Pods with Squid.
//
// An instance is a Pod and, if the proxy requires credentials, a Secret of the same name. Both
// carry the ownership metadata: as labels where lists select by it, and as annotations where a
// value may not fit into a label. The instance ID is <namespace>/<name>. A Pod runs in its Proxy's
// namespace unless the provider's configuration names another namespace.
//
//   - Create creates the Secret first and the Pod last. So the creation is complete once the Pod exists,
//     and a crash in between leaves only an unused Secret. Names are unique, so concurrent calls cannot
//     create two instances. If the Pod is rejected permanently, Create deletes the Secret again.
//   - Get and Delete read from the API server, never from a cache. An instance counts as absent
//     only if both the Pod and the Secret return 404 and their namespace can be read, because the
//     API server also returns 404 for a Pod in a missing namespace.
//   - Delete uses the UIDs that it read together with the ownership labels as preconditions, so it
//     cannot delete a successor of the same name. It never forces a deletion: a Pod on a lost node
//     may still serve traffic, so the instance stays Deleting until the API server removes the Pod.
//   - The Pod has an OwnerReference to its Proxy only if both are in the same namespace of the same
//     cluster. Otherwise the Kubernetes garbage collector would not find the owner and would delete
//     the Pod at once. The namespace is such a Pod's second owner, so that only the operator
//     deletes the Pod, after the drain. Any other Pod has its namespace as its controller, so that
//     kubectl drain evicts it.
//
// # Image
//
// The image must provide /bin/sh, squid in its PATH, and /usr/lib/squid/basic_ncsa_auth, as
// Debian's and Ubuntu's packages do. The image's entry point is not used, because the entry point
// of Canonical's ubuntu/squid needs a writable root file system: it creates a certificate with
// make-ssl-cert, tails log files in /var/log/squid, and runs `squid -Nz` and then `squid "$@"` (see
// the copy, with the original's comments, in langgenius/dify,
// docker/ssrf_proxy/docker-entrypoint.sh). Instead, the container's command writes the
// configuration from an environment variable to an in-memory volume and execs `squid -N`.
//
// # Credentials
//
// The Secret holds one line for basic_ncsa_auth: the user name and a bcrypt hash. While the
// credentials change, a second file holds the previous ones, so that no lease is refused. A script
// runs that helper on both files for each lookup, and Squid caches the result for 10 s. The
// slowest step is the kubelet, which refreshes mounted Secrets about once a minute, but immediately
// when an annotation of the Pod changes
// (https://kubernetes.io/docs/tasks/configure-pod-container/configure-pod-configmap/, "Mounted
// ConfigMaps are updated automatically"). UpdateCredentials therefore writes the credentials'
// revision to an annotation of the Pod.
//
// # Permissions
//
// In each configured namespace, the operator needs to get, list, watch, create, patch and delete
// Pods, to get, list, create, update and delete Secrets, and to get the namespace itself. Listing
// resourcequotas is optional: without it, Check does not report the remaining quota. Getting the
// Service default/kubernetes is optional too: Check uses it to warn if proxies in another cluster
// can reach that cluster's Services. Without watch, changes to Pods are noticed at the next list.
// Without list, create, patch and delete on PodDisruptionBudgets, a drain can evict a whole pool.
//
// Lists select by label, but RBAC cannot. Only a dedicated namespace (Config.Namespace) keeps this
// provider's permissions away from unrelated Secrets. Anyone who may create Pods in that namespace can
// create a Pod with the ownership labels. Such a Pod is listed, and may be deleted as an orphan.
package kubernetes

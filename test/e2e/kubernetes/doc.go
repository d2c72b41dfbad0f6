// Package kubernetes tests the operator and the kubernetes provider on a real cluster. It installs
// the operator from the shipped manifests and takes Proxies through their lifecycle, with Pods that
// a kubelet runs. Some tests install the chart instead.
//
// `make e2e-kubernetes` starts a temporary cluster. To use another cluster, such as one created by
// kind, run:
//
//	KUBECONFIG=... E2E_OPERATOR_IMAGE=... E2E_SQUID_IMAGE=... E2E_CURL_IMAGE=... E2E_TARGET_IMAGE=... go test -tags e2e -v ./test/e2e/kubernetes
//
// Nothing else may run on that cluster, because the tests cordon nodes, and no operator may be
// installed. The nodes must have the four images, which these commands build and load on a host
// that has the packages squid and curl:
//
//	go run ./hack/image operator -version e2e -o dist/operator.tar  # egress-proxies-operator:e2e
//	go run ./hack/image squid -o dist/squid.tar                     # egress-proxies-squid:e2e
//	go run ./hack/image curl -o dist/curl.tar                       # egress-proxies-curl:e2e
//	go run ./hack/image target -o dist/target.tar                   # egress-proxies-target:e2e
//	for i in operator squid curl target; do kind load image-archive dist/$i.tar; done
//
// The tests reach Pods through the API server, unless E2E_DIRECT=1 says that they run inside the
// Pod network. Lines that begin with "proved:" say what was tested.
package kubernetes

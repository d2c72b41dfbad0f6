apiVersion: v2
name: egress-proxies-operator
description: Declares, provisions, probes and leases egress proxies. Install the egress-proxies-crds chart first.
type: application
# `make release` sets both versions.
version: 0.0.0
appVersion: "0.0.0"
kubeVersion: ">=1.32.0-0"
home: https://github.com/egress-proxies/egress-proxies-operator

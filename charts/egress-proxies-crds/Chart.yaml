apiVersion: v2
name: egress-proxies-crds
description: The custom resource definitions of egress-proxies-operator.
type: application
# `make release` sets both versions.
version: 0.0.0
appVersion: "0.0.0"
kubeVersion: ">=1.32.0-0"
home: https://github.com/egress-proxies/egress-proxies-operator

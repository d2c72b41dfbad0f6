// This module checks the dashboards against Grafana's schema. It is separate so that the operator does not depend on Grafana's SDK.
module github.com/egress-proxies/egress-proxies-operator/hack/monitoring/schema

go 1.27.0

require github.com/grafana/grafana-foundation-sdk/go v0.0.22

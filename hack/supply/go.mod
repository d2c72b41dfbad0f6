// This tool lists the modules and licences of the shipped programs. It is a separate module so that its dependencies stay out of the
// operator's go.mod.
module github.com/egress-proxies/egress-proxies-operator/hack/supply

go 1.27.0

require (
	github.com/CycloneDX/cyclonedx-go v0.12.0
	github.com/google/licensecheck v0.3.1
	github.com/google/uuid v1.6.0
	github.com/package-url/packageurl-go v0.1.7
	github.com/santhosh-tekuri/jsonschema/v6 v6.0.3
)

require golang.org/x/text v0.14.0 // indirect

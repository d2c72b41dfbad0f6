# `make help` lists each target that has a ## comment, under the heading of the ##@ line above it.
SHELL := /usr/bin/env bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help

GO ?= go
MODULE := github.com/egress-proxies/egress-proxies-operator
VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
REVISION ?= $(shell git rev-parse HEAD 2>/dev/null || echo unknown)
# The date of the commit, not the current time, so that builds are reproducible.
DATE ?= $(shell TZ=UTC git log -1 --date=iso-strict-local --format=%cd 2>/dev/null | sed s/+00:00/Z/)
LDFLAGS := -s -w $(foreach v,version=$(VERSION) revision=$(REVISION) date=$(DATE),-X $(MODULE)/internal/platform/version.$(v))
STAMP = -version '$(VERSION)' -revision '$(REVISION)' -date '$(DATE)'

# Programs, tools and the linter all use the release's build settings: static linking and trimmed
# paths. Each different set of flags would recompile the Kubernetes libraries, which takes minutes.
# Trimmed paths also let all clones on a machine share the build cache. Debug information is off,
# because it is a fifth of the compiler's work and the linker discards it anyway. Without
# grpcnotrace, gRPC's trace pages make the linker keep every exported method of every SDK, which is
# a third of the operator's size.
COMPILE := -trimpath -gcflags=all=-dwarf=false -tags=grpcnotrace
export CGO_ENABLED := 0
export GOFLAGS := $(filter-out $(COMPILE),$(shell $(GO) env GOFLAGS 2>/dev/null)) $(COMPILE)

# The compiler, the linter and the API servers spend up to a quarter of their time collecting
# garbage, and CPU is scarcer than memory.
export GOGC ?= 300

# PKG narrows test-quick, test, test-full, test-race, fuzz and lint. TESTFLAGS is added to go test, as
# in TESTFLAGS='-run TestA|TestB$'. It is split at spaces, and neither make nor a shell interprets it.
PKG ?= ./...
export GO_TEST_FLAGS := $(subst ",,$(subst ',,$(value TESTFLAGS)))

##@ Build and run

.PHONY: help
help: ## List the targets.
	@awk -F ':.*## ' '/^##@ / {printf "\n%s\n", substr($$0, 5)} /^[a-z0-9-]+:.*## / {printf "  %-19s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## Build the four programs into bin/.
	$(GO) build -ldflags '$(LDFLAGS)' -o bin/ ./cmd/...

.PHONY: epx
epx: ## Build only epx into bin/.
	$(GO) build -ldflags '$(LDFLAGS)' -o bin/ ./cmd/epx

# As with go install, GOBIN selects a directory other than ~/go/bin.
.PHONY: install
install: ## Install the four programs into Go's bin directory.
	$(GO) install -ldflags '$(LDFLAGS)' ./cmd/...
	@dir=$$(dirname "$$($(GO) list -f '{{.Target}}' ./cmd/epx)"); echo "Installed into $$dir."; \
	  case :$$PATH: in *:"$$dir":*) ;; *) echo "That is not on your PATH. Add it with: export PATH=\"$$dir:\$$PATH\"" ;; esac

# This also checks a list of mock proxies and leases one. It needs only Go.
.PHONY: try
try: epx ## Crawl a mock site without and with the gateway.
	@$(GO) run ./hack/try -epx bin/epx

.PHONY: run
run: build controlplane ## Build and start epx up; ARGS=--demo adds exits and a site.
	@# The GOGC above is meant for builds and tests, and would multiply the memory of epx up.
	@$(if $(filter file,$(origin GOGC)),unset GOGC;) exec bin/epx up $(ARGS)

.PHONY: demo
demo: build controlplane-for-tests ## Show the whole system; DEMO=once exits at the end.
	@KUBEBUILDER_ASSETS=$$($(GO) run ./hack/controlplane -tests) DEMO=$(DEMO) exec hack/demo

.PHONY: demo-gcp
demo-gcp: build controlplane-for-tests ## Show a pool of VMs on an emulated Compute Engine.
	@KUBEBUILDER_ASSETS=$$($(GO) run ./hack/controlplane -tests) exec hack/demo gcp

# epx up and the benchmarks need these programs. Building them takes five to fifteen minutes.
.PHONY: controlplane
controlplane: ## Download or build etcd and kube-apiserver, once.
	@$(GO) run ./hack/controlplane >/dev/null

# This keeps the cache of the control plane's programs.
.PHONY: clean
clean: ## Remove bin/ and dist/.
	rm -rf bin dist

##@ Secrets for a cluster

# These targets create Secrets in NAMESPACE (by default egress-proxies-system). This Secret is named
# kvm-ssh.
.PHONY: kvm-ssh-secret
kvm-ssh-secret: ## Store the files KEY and KNOWN_HOSTS for the kvm provider.
	@check() { \
	  test -n "$$2" || { echo "kvm-ssh-secret: $$1 names no file; usage: make kvm-ssh-secret KEY=FILE KNOWN_HOSTS=FILE [NAMESPACE=…]"; exit 2; }; \
	  test -f "$$2" || { echo "kvm-ssh-secret: $$1: no file $$2"; exit 2; }; \
	  test -r "$$2" || { echo "kvm-ssh-secret: $$1: $$2 cannot be read"; exit 2; }; \
	  test -s "$$2" || { echo "kvm-ssh-secret: $$1: $$2 is empty"; exit 2; }; \
	  if test $$1 = KEY; then grep -q -e '-----BEGIN .*PRIVATE KEY-----' "$$2" || { echo "kvm-ssh-secret: KEY: $$2 is no private key"; exit 2; }; \
	  elif grep -q -e '-----BEGIN ' "$$2"; then echo "kvm-ssh-secret: $$1: $$2 is no known_hosts file"; exit 2; fi; \
	} >&2; check KEY '$(KEY)'; check KNOWN_HOSTS '$(KNOWN_HOSTS)'
	@# Server-side apply keeps the key out of the last-applied-configuration annotation.
	kubectl create secret generic kvm-ssh --namespace='$(or $(NAMESPACE),egress-proxies-system)' --from-file=key='$(KEY)' \
	  --from-file=known_hosts='$(KNOWN_HOSTS)' --dry-run=client -o yaml | kubectl apply --server-side --force-conflicts -f -

# TOKEN_SECRET names the Secret (by default egress-proxies-discovery).
.PHONY: token-secret
token-secret: ## Generate the API's token, unless it exists.
	@# kubectl create fails if the Secret exists.
	@# The token never appears in an argument, a file or the output.
	@token() { head -c 24 /dev/urandom | od -An -v -tx1 | tr -d ' \n'; }; \
	  token | kubectl create secret generic '$(or $(TOKEN_SECRET),egress-proxies-discovery)' --namespace='$(or $(NAMESPACE),egress-proxies-system)' --from-file=token=/dev/stdin

# $(call certificate,SECRET,EXTENSION,EXTENSION[,KEY]) stores a self-signed certificate in a Secret,
# unless that exists. KEY gets a second copy of the certificate. This needs openssl.
certificate = namespace='$(or $(NAMESPACE),egress-proxies-system)'; dir=$$(mktemp -d); trap 'rm -rf "$$dir"' EXIT; \
  found=$$(kubectl get secret $(1) --namespace="$$namespace" --ignore-not-found -o name); \
  if [ -n "$$found" ]; then echo "$$found already exists"; exit; fi; \
  openssl req -config /dev/null -x509 -days 3650 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$$dir/tls.key" -out "$$dir/tls.crt" \
    -subj "/CN=$(1) $$(openssl rand -hex 6)" -addext subjectKeyIdentifier=hash -addext "$(2)" -addext "$(3)"; \
  kubectl create secret generic $(1) --namespace="$$namespace" --type=kubernetes.io/tls --from-file="$$dir" $(if $(4),--from-file="$(4)=$$dir/tls.crt")

# This is the Secret of the kustomize component gateway-api-tls, and of the chart's gateway.api.existingSecret.
.PHONY: gateway-api-secret
gateway-api-secret: ## Generate the API's certificate for gateways, unless it exists.
	@$(call certificate,egress-proxies-gateway-api-tls,subjectAltName=DNS:egress-proxies-discovery.$$namespace.svc,extendedKeyUsage=serverAuth,ca.crt)

# These are the two Secrets of the kustomize component inspection.
.PHONY: inspection-secrets
inspection-secrets: gateway-api-secret ## Generate the certificates for inspection, unless they exist.
	@$(call certificate,egress-proxies-inspection-ca,basicConstraints=critical$(comma)CA:true$(comma)pathlen:2,keyUsage=critical$(comma)keyCertSign)

##@ Images and releases

# The images need no container engine. ARCH=arm64 selects another platform.
.PHONY: image
image: ## Write the operator's image to dist/; takes ARCH.
	$(GO) run ./hack/image operator $(STAMP) $(if $(ARCH),-arch $(ARCH)) -o dist/operator-image.tar

.PHONY: image-all-in-one
image-all-in-one: ## Write the image that runs epx up to dist/; takes ARCH.
	$(GO) run ./hack/image all-in-one $(STAMP) $(if $(ARCH),-arch $(ARCH)) -o dist/all-in-one-image.tar

# This needs hack/install image. It uses Podman, or else namespaces. ENGINE=podman or
# ENGINE=namespaces selects one.
.PHONY: test-image
test-image: image-all-in-one ## Start, kill and restart the all-in-one image (needs root).
	TEST_IMAGE_ENGINE='$(ENGINE)' TEST_IMAGE=$(CURDIR)/dist/all-in-one-image.tar $(GO) test -count=1 -v -timeout 20m ./test/image

# ARCHIVE is an OCI layout from make release.
.PHONY: push
push: ## Push ARCHIVE to IMAGE:VERSION, and print its digest.
	@hack/push '$(ARCHIVE)' '$(IMAGE):$(VERSION)'

# The builds use different directories. COLD=1 gives the second an empty build cache.
.PHONY: reproducible
reproducible: ## Build the images twice, and compare them.
	COLD=$(COLD) hack/reproducible '$(VERSION)' '$(REVISION)' '$(DATE)'

SUPPLY := $(GO) -C hack/supply run .

# The platforms that get only the epx binary. epx up does not run on them.
CLIENTS := darwin_amd64 darwin_arm64 windows_amd64
DIST := dist

# Each build comes with licences and a bill of materials. CLIENTS=darwin_arm64 selects one.
.PHONY: epx-clients
epx-clients: ## Build epx for macOS and Windows into dist/.
	for client in $(CLIENTS); do at='$(abspath $(DIST))'/$$client; \
	  GOOS=$${client%_*} GOARCH=$${client#*_} $(GO) build -buildvcs=false -ldflags '$(LDFLAGS)' -o "$$at/" ./cmd/epx; cp LICENSE "$$at/"; \
	  $(SUPPLY) describe -root '$(CURDIR)' -o "$$at" -version '$(VERSION)' -date '$(DATE)' "$$at"/epx*; \
	  $(SUPPLY) verify -sbom "$$at/sbom.cdx.json" "$$at"/epx*; done

# This writes to dist/linux_<arch>, and fails on a licence that does not fit Apache-2.0.
.PHONY: sbom
sbom: ## Write and check the bills of materials and licences.
	for arch in amd64 arm64; do at=$(CURDIR)/dist/linux_$$arch; \
	  $(GO) run ./hack/image programs $(STAMP) -arch $$arch -o $$at; \
	  $(SUPPLY) verify -sbom $$at/sbom.cdx.json $$at/{epx,operator,egress-proxy,egress-gateway}; \
	  $(SUPPLY) licences $$at/{epx,operator,egress-proxy,egress-gateway}; done

# With REQUIRED=1, this also fails if the database cannot be reached.
.PHONY: vulncheck
vulncheck: ## Look for known vulnerabilities.
	REQUIRED=$(REQUIRED) hack/vulncheck ./cmd/... ./pkg/... ./api/...

.PHONY: supply
supply: ## Run reproducible, sbom, vulncheck and test-release.
	$(GO) -C hack/supply vet ./...
	$(GO) -C hack/supply test -timeout 30m ./...
	$(MAKE) --no-print-directory reproducible sbom vulncheck test-release

# VERSION must be the tag of this commit. SNAPSHOT=1 builds a trial release instead.
.PHONY: release
release: ## Write the release VERSION to dist/release.
	SNAPSHOT=$(SNAPSHOT) IMAGE='$(IMAGE)' hack/release '$(if $(SNAPSHOT),v0.0.0-snapshot,$(VERSION))' '$(REVISION)' '$(DATE)'

# This pushes the image to a registry on loopback, runs the archive, and tries go install.
.PHONY: test-release
test-release: ## Build a trial release, and install it as a user would.
	$(MAKE) --no-print-directory release SNAPSHOT=1
	SNAPSHOT=1 $(GO) test -count=1 -timeout 30m -run '^(TestASnapshot.*|TestInstall_.*)$$' ./test/forge

##@ Tests

# The tests and the demo throw their data away, so they can use conda-forge's older programs instead
# of compiling them.
.PHONY: controlplane-for-tests
controlplane-for-tests:
	@$(GO) run ./hack/controlplane -tests >/dev/null

# Most tests wait more than they compute, so more of them run at once than there are cores. go vet
# is off, because make lint runs its checks.
GOTEST_FLAGS := -json -vet=off -timeout 30m -p 4 -parallel 6
# With TWICE=1, the tests that use a program such as Squid or Valkey run again without it.
WRAPPER = $(if $(TWICE),$(CURDIR)/hack/test-twice)
GOTEST = $(GO) test $(GOTEST_FLAGS) $(addprefix -exec ,$(WRAPPER))
# The race detector needs cgo, but the programs that the tests build do not. Race detection is off
# for bcrypt's cipher, which shares no state and would otherwise take a second for each password.
GOTEST_RACE = CGO_ENABLED=1 $(GOTEST) -race -exec "env CGO_ENABLED=0 $(WRAPPER)" -gcflags=golang.org/x/crypto/blowfish=-race=false
# hack/worlds builds the crawls of test/pushback with a runtime in which SCHEDULE decides the order
# of the goroutines.
CRAWLS := $(MODULE)/test/pushback
GOTEST_CRAWLS = $(GO) run ./hack/worlds -schedule $(SCHEDULE) -test -- $(GOTEST_FLAGS)

# The packages in which goroutines share state. make test runs them under the race detector if CI or
# RACE is set. That needs a C compiler, and compiles most dependencies a second time.
CONCURRENT := $(addprefix $(MODULE)/,pkg/% test/client $(addprefix internal/,controller/gc controller/observe controller/providerhealth crawl/budget crawl/pace \
  dataplane/% engine% host/attention host/console host/embedded input/importer operator% platform/% provider/instrument provider/registry providers/kvm/% telemetry/%))
# These packages of CONCURRENT run long simulations on one goroutine, where the race detector costs
# much and can find nothing. Each returns to the race detector as soon as its code or its tests
# start a goroutine.
SIMULATIONS := $(addprefix internal/,crawl/budget crawl/pace dataplane/gateway/judgement/blocks)
STARTS_GOROUTINE := ^[[:space:]]*go |\.(Go|AfterFunc|Parallel|RunParallel)\b|"net/http/httptest"
SEQUENTIAL = $(shell for dir in $(SIMULATIONS); do grep -qE '$(STARTS_GOROUTINE)' $$dir/*.go || echo $(MODULE)/$$dir; done)
RACED = $(if $(CI)$(RACE),$(filter-out $(SEQUENTIAL),$(filter $(CONCURRENT),$(LONGEST_FIRST))))
# The first use stores the result, so that go list runs at most once.
TESTED = $(eval TESTED := $(shell $(GO) list -find -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' $(PKG)))$(TESTED)
# These packages run long or mostly wait. Started last, they would leave the cores idle at the end
# of a run.
LONGEST := $(addprefix $(MODULE)/,$(addprefix test/,client crash gitops manifests operator scale upgrade) $(addprefix internal/,controller/proxy \
  engine/server engine/server/tokenfile providers/kubernetes providers/kvm/dial telemetry/eventlimit telemetry/tracing/export))
LONGEST_FIRST = $(filter $(LONGEST),$(TESTED)) $(filter-out $(LONGEST),$(TESTED))
# $(call over,COMMAND,PACKAGES) expands to a quoted command for hack/test, or to nothing if PACKAGES
# is empty.
over = $(if $(2),'$(1) $$GO_TEST_FLAGS $(2)')
# $(call tests,FLAGS,PACKAGES) expands to the commands that test the packages without the race detector.
tests = $(call over,$(GOTEST) $(1),$(filter-out $(CRAWLS),$(2))) $(call over,$(GOTEST_CRAWLS) $(1),$(filter $(CRAWLS),$(2)))

# Property tests and crawls get fixed seeds here, so that a change does not fail on an unrelated bug.
# make test-full draws new ones each time.
test-quick test: export RAPID_SEED ?= 1
test-quick test: SCHEDULE ?= 0
test-full: SCHEDULE ?= $(shell echo $$RANDOM)
test-full: export CRASH_SEED ?= $(shell echo $$RANDOM)

# Unchanged packages come from Go's test cache.
.PHONY: test-quick
test-quick: ## Run the tests that need no control plane or child process.
	@hack/test $(call tests,-short,$(TESTED))

# Go's test cache is off, because it does not notice changes to the programs that these tests build.
# These tests use a real API server. RACE=1 or CI adds the race detector for the packages in CONCURRENT.
.PHONY: test
test: controlplane-for-tests ## Also test the built programs; takes PKG, TESTFLAGS and RACE=1.
	@hack/test $(call tests,-count=1,$(filter-out $(RACED),$(LONGEST_FIRST))) $(call over,$(GOTEST_RACE) -count=1,$(RACED))

# These packages test separately built programs, which the race detector does not instrument.
PROGRAM_TESTS := $(addprefix $(MODULE)/,cmd/epx test/manifests test/operator test/upgrade)
# This is hack/test for all tiers. The tests of the AWS provider need moto.
ALL_TIERS = moto=$(if $(filter %/test/clouds,$(TESTED)),$$(hack/python-env moto)); PATH=$$PATH$${moto:+:$$moto/bin} TEST_ALL=1 hack/test

# The crawls have only one thread, so they would end long after the other packages without priority.
test-full: GOTEST = nice -n 5 $(GO) test $(GOTEST_FLAGS)

.PHONY: test-full
test-full: controlplane-for-tests ## Also run the slowest tests and the upgrade from the previous release.
	@# Compile the tools first, so that their build time does not count towards a test's timeout.
	@$(if $(filter %/test/compat %/test/manifests %/test/upgrade,$(TESTED)),{ hack/tool -n helm; hack/tool -n kustomize; $(GO) run ./hack/controlplane -kubectl; } >/dev/null)
	@$(ALL_TIERS) $(call tests,-count=1,$(LONGEST_FIRST))

# The packages in PROGRAM_TESTS are left out, and so are the longest crawls of test/pushback.
.PHONY: test-race
test-race: controlplane-for-tests ## Run all but the longest tests under the race detector.
	@$(ALL_TIERS) $(call over,$(GOTEST_RACE) -count=1 -timeout 75m,$(filter-out $(PROGRAM_TESTS),$(LONGEST_FIRST)))

ALL_PARTS := test-full test-race test-crash test-mutation test-python test-docs test-console test-mirror demo-gcp monitoring supply test-image e2e-kubernetes e2e-kvm

.PHONY: test-all
test-all: ## Run every test (needs root and hack/install).
	@DEMO=once hack/steps $(ALL_PARTS)

.PHONY: fuzz
fuzz: ## Run each fuzz test for FUZZTIME (10s).
	@for pkg in $(TESTED); do \
	  for name in $$(grep -hoE '^func (Fuzz[A-Za-z0-9_]+)' $$($(GO) list -f '{{range .TestGoFiles}}{{$$.Dir}}/{{.}} {{end}}{{range .XTestGoFiles}}{{$$.Dir}}/{{.}} {{end}}' $$pkg) /dev/null 2>/dev/null | awk '{print $$2}'); do \
	    $(GO) test -run '^$$' -fuzz "^$$name$$" -fuzztime $${FUZZTIME:-10s} $$pkg; done; done

##@ Slow tests, which test-all includes

# The other targets run a sample of these cases.
.PHONY: test-crash
test-crash: ## Kill the operator at each of its effects, on every provider.
	@TEST_ALL=1 CRASH_CASES=all hack/test $(call over,$(GOTEST) -count=1 -timeout 75m,./test/crash)

# The guarantees are the numbered rules of docs/reference/guarantees.md.
.PHONY: test-mutation
test-mutation: controlplane-for-tests ## Break each guarantee, and check that a test fails.
	$(GO) run ./hack/mutation

# This tests the wheel against the operator, with Debian's and conda-forge's Scrapy.
.PHONY: test-python
test-python: controlplane-for-tests ## Test the Python package (needs hack/install python).
	@tools=$$(hack/python-env); TEST_PYTHON="/usr/bin/python3 $${tools:+$$tools/bin/python}" hack/test $(call over,$(GOTEST) -count=1 -run ^TestPython_,./test/operator)

E2E := dist/e2e-kubernetes

# This uses the cluster of KUBECONFIG, or else a temporary one, which needs root and hack/install cluster.
.PHONY: e2e-kubernetes
e2e-kubernetes: ## Test the kubernetes provider in a cluster.
	$(GO) build -o $(E2E)/epx ./cmd/epx
ifdef KUBECONFIG
	test/e2e/kubernetes/run
else
	$(GO) run ./hack/cluster -check
	@# Compile first, because modules cannot be downloaded from inside the cluster's network.
	$(GO) test -c -tags e2e -o /dev/null ./internal/providers/kubernetes ./test/e2e/kubernetes ./test/docs/walk ./test/upgrade
	hack/tool -n helm >/dev/null
	$(GO) run ./hack/controlplane -kubectl >/dev/null
	hack/tool -n kustomize >/dev/null
	for image in squid curl target; do $(GO) run ./hack/image $$image -o $(E2E)/$$image.tar; done
	$(GO) run ./hack/image operator -version e2e -o $(E2E)/operator.tar
	GO=$(GO) test/upgrade/build $(E2E)/released manifests crawler image
	E2E_OPERATOR_IMAGE=egress-proxies-operator:e2e E2E_SQUID_IMAGE=egress-proxies-squid:e2e E2E_TARGET_IMAGE=egress-proxies-target:e2e E2E_DIRECT=1 \
	  E2E_CURL_IMAGE=egress-proxies-curl:e2e E2E_RELEASED=$(CURDIR)/$(E2E)/released \
	  $(GO) run ./hack/cluster -logs $(E2E)/logs $(patsubst %,-image $(E2E)/%.tar,operator released/operator squid curl target) -- test/e2e/kubernetes/run
endif

# This boots guests on a temporary libvirt.
.PHONY: e2e-kvm
e2e-kvm: ## Test the kvm provider (needs root and hack/install hypervisor).
	$(GO) run ./hack/hypervisor -check
	@# Compile first, because modules cannot be downloaded from inside the hypervisor's network.
	$(GO) test -c -tags e2e -o /dev/null ./internal/providers/kvm ./test/crash ./test/e2e/kvm
	$(GO) build -o dist/e2e-kvm/operator ./cmd/operator
	image=$$($(GO) run ./hack/hypervisor/image) && assets=$$($(GO) run ./hack/controlplane) && \
	  E2E_OPERATOR=$(CURDIR)/dist/e2e-kvm/operator KUBEBUILDER_ASSETS=$$assets \
	  $(GO) run ./hack/hypervisor -logs dist/e2e-kvm/logs -hosts 2 -image "$$image" -- test/e2e/kvm/run

# The dashboards, alerts and runbooks are tested against a running operator and Prometheus.
.PHONY: monitoring
monitoring: controlplane-for-tests ## Test dashboards and alerts (needs hack/install monitoring).
	$(GO) test -count=1 -v -timeout 15m ./test/operator -run '^TestMonitoring$$' -monitoring
	$(GO) -C hack/monitoring/schema test ./...

.PHONY: test-docs
test-docs: build controlplane ## Run the guides' commands (needs hack/install docs).
	WALK=1 $(GO) test -count=1 -v -timeout 50m -parallel 4 ./test/docs/walk

.PHONY: test-console
test-console: controlplane-for-tests ## Test the web console in Chromium (needs hack/install docs).
	@command -v chromium >/dev/null || { echo 'test-console needs chromium; run hack/install docs'; exit 1; }
	BENCH=1 $(GO) test -count=1 -v -timeout 20m ./test/console -run TestConsole

# A site must see Chromium, Firefox, curl, httpx, curl_cffi, Node and Go as it does through a tunnel.
.PHONY: test-mirror
test-mirror: ## Test mirror with real clients (needs hack/install mirror).
	@clients=$$(hack/python-env curl_cffi); test -n "$$clients"; TEST_ALL=1 TEST_CURL_CFFI=$$clients/bin/python \
	  hack/test '$(GOTEST) -parallel 3 -count=1 -run ^TestFingerprint_ ./internal/dataplane/gateway $$GO_TEST_FLAGS'

##@ Benchmarks

# Every benchmark prints `bench <name> <value>` for each figure, and fails on a missed bound.
.PHONY: bench
bench: controlplane ## Measure leases, probes, usage reports and startup.
	GOGC=100 $(GO) run ./hack/bench

# This needs hack/install bench. It compares the gateway with Squid, HAProxy and mitmproxy, and then
# measures it with long lists. GATEWAYFLAGS runs only the first part, and ROW=a,b only those rows of
# the second.
.PHONY: bench-gateway
bench-gateway: ## Measure CPU time and memory, beside other proxies and with long lists.
	$(if $(ROW),,tools=$$(hack/python-env mitmproxy); GOGC=100 $(GO) run ./hack/bench/gateway -mitmdump "$${tools:+$$tools/bin/}mitmdump" $(GATEWAYFLAGS))
	$(if $(GATEWAYFLAGS),,$(GO) run ./hack/bench/growth -row '$(ROW)' $(GROWTHFLAGS))

# The rows whose names begin with "flaky", and those of the family "crawlers", have their own program,
# which needs no control plane. The same holds for the rows whose names begin with "sessions".
comma := ,
CRAWL_ROWS = $(subst $(comma), ,$(or $(ROW),blocks flaky crawlers sessions))
CRAWLER_ROWS = $(filter crawlers broad% short_timeout one_page,$(CRAWL_ROWS))
BLOCK_ROWS = $(filter-out flaky% sessions% $(CRAWLER_ROWS),$(CRAWL_ROWS))
FLAKY_ROWS = $(filter flaky%,$(CRAWL_ROWS))
SESSION_ROWS = $(filter sessions%,$(CRAWL_ROWS))

# ROW also takes a family: blocks (sites that block), flaky (flaky proxies), crawlers (other kinds of
# crawl) or sessions (logins and Chromium). The last three take SEED, and a built epx in EPX.
.PHONY: bench-crawl
bench-crawl: $(if $(BLOCK_ROWS),controlplane) ## Crawl mock sites through mock proxies; ROW=a,b selects rows.
	$(if $(BLOCK_ROWS),$(GO) run ./hack/bench/crawl -row '$(BLOCK_ROWS)')
	$(if $(FLAKY_ROWS),$(GO) run ./hack/bench/flaky -row '$(FLAKY_ROWS)' -seed $(or $(SEED),0) -epx '$(EPX)')
	$(if $(CRAWLER_ROWS),tools=$$(hack/python-env); $(GO) run ./hack/bench/flaky -family crawlers -row '$(CRAWLER_ROWS)' -seed $(or $(SEED),0) -epx '$(EPX)' -python "$${tools:+$$tools/bin/}python3")
	$(if $(SESSION_ROWS),$(GO) run ./hack/bench/sessions -row '$(SESSION_ROWS)' -seed $(or $(SEED),0) -epx '$(EPX)')

# This crawls nginx, HAProxy and other servers, and compares the gateway with a retry loop, Scrapy
# and Crawlee. It needs hack/install servers.
.PHONY: bench-real
bench-real: controlplane-for-tests ## Crawl real servers (needs root); ROW=a,b selects rows.
	tools=$$(hack/python-env curl_cffi); scrapy=$$(hack/python-env); $(GO) run ./hack/bench/real -python "$${tools:+$$tools/bin/}python3" \
	  -scrapy-python "$${scrapy:+$$scrapy/bin/}python3" -row '$(ROW)' $(REALFLAGS)

# docs/development/testing.md explains WORLDS, SEED, FAMILY, SCHEDULE, TRACE=1 and BASE=COMMIT.
.PHONY: bench-worlds
bench-worlds: ## Crawl generated sites in simulated time.
	@$(GO) run ./hack/worlds -base '$(BASE)' -- -test.run '^TestWorlds_$(FAMILY)' -seed $(or $(SEED),0) -worlds $(or $(WORLDS),$(if $(filter 1,$(TRACE)),1,$(if $(BASE),30,500))) \
	  $(if $(BASE),-gateway-worlds $(or $(WORLDS),142)) \
	  -schedule $(or $(SCHEDULE),0) -schedules $(or $(SCHEDULES),1) -saved dist/worlds $(if $(filter 1,$(TRACE)),-trace) $(if $(filter 1,$(ALL)),-all)

.PHONY: bench-nights
bench-nights: ## Crawl nginx on nine nights, with a shifted clock.
	$(GO) run ./hack/bench/nights -row '$(ROW)'

.PHONY: bench-pace
bench-pace: controlplane ## Measure pacing under faults, and the cost of 10,000 Sites.
	$(GO) run ./hack/bench/crawl -mode limits
	$(GO) run ./hack/bench/crawl -mode sites

# This also runs two gateways, and repeats with a tenth of the fleet. It needs hack/install bench.
.PHONY: bench-fleet
bench-fleet: controlplane ## Measure the operator with FLEET (2000) Proxies.
	GOGC=100 $(GO) run ./hack/bench/fleet -n $(or $(FLEET),2000) $(FLEETFLAGS)

# This kills proxies, gateways, the leader and Valkey, and fails on a loss or a leak. SOAK must be
# at least 4m.
.PHONY: soak
soak: controlplane ## Crawl for SOAK (30m) while processes are killed.
	GOGC=100 $(GO) test -count=1 -v -timeout 0 ./test/operator -run '^TestSoak$$' -soak $(or $(SOAK),30m)

##@ Checks and generated files

.PHONY: lint
lint: ## Lint the Go code, the workflows and the Python package.
	hack/tool golangci-lint run $(PKG)
	cd hack/supply && ../tool golangci-lint run
	hack/tool actionlint
	tools=$$(hack/python-env); [ -n "$$tools" ] || exit 0; cd clients/python; \
	  "$$tools/bin/ruff" check --no-cache; "$$tools/bin/ruff" format --no-cache --diff; "$$tools/bin/mypy" --cache-dir "$$tools/mypy-cache"; \
	  "$$tools/bin/python" bundle.py --check; spider=../../hack/bench/real/framework_scrapy.py; \
	  "$$tools/bin/ruff" check --no-cache --config pyproject.toml $$spider; "$$tools/bin/ruff" format --no-cache --config pyproject.toml --diff $$spider; \
	  "$$tools/bin/mypy" --cache-dir "$$tools/mypy-cache" $$spider

.PHONY: generate
generate: ## Generate deep copies, CRDs, RBAC and the reference pages.
	hack/tool controller-gen object crd paths=./api/... output:crd:dir=config/crd
	hack/tool controller-gen rbac:roleName=egress-proxies-operator paths=./internal/operator/... paths=./internal/controller/... paths=./internal/engine/fleet/informers \
	  output:rbac:dir=config/rbac
	@# This role is separate, because only installations that run proxies as Pods need it.
	hack/tool controller-gen rbac:roleName=egress-proxies-operator-pods paths=./internal/providers/kubernetes \
	  output:rbac:dir=config/components/provider-kubernetes
	@# Copy these files into the charts, because Helm cannot read files outside a chart.
	rm -rf charts/*/files && mkdir -p charts/egress-proxies-crds/files charts/egress-proxies-operator/files/rules
	cp config/crd/crawl.example.com_*.yaml charts/egress-proxies-crds/files/
	cp config/rbac/role.yaml config/monitoring/dashboard/*.json charts/egress-proxies-operator/files/
	cp config/components/provider-kubernetes/role.yaml charts/egress-proxies-operator/files/role-pods.yaml
	cp $$(grep -l '^kind: PrometheusRule$$' config/components/monitoring/*.yaml) charts/egress-proxies-operator/files/rules/
	$(GO) test ./internal/operator -run TestFlagsReference -update
	$(GO) test ./internal/engine/metrics -run TestMetricsReference -update
	$(GO) test ./internal/dataplane/egressgateway -run TestReference -update
	$(GO) test ./internal/cli -run TestReference -update
	$(GO) run ./hack/reference

# This also checks the types of epx for macOS and Windows.
.PHONY: verify
verify: ## Check generated files, modules and formatting.
	$(GO) mod verify
	$(GO) mod tidy -diff
	@test -z "$$(gofmt -l api cmd docs hack internal pkg test 2>/dev/null)" || { echo 'not formatted:'; gofmt -l api cmd docs hack internal pkg test; exit 1; }
	printf '%s\n' darwin_arm64 windows_amd64 | xargs -P 2 -I PLATFORM $(GO) run ./hack/typecheck PLATFORM ./cmd/epx
	@before=$$(hack/checksum); $(MAKE) --no-print-directory generate; after=$$(hack/checksum); \
	  test "$$before" = "$$after" || { echo 'generated files were out of date; they are regenerated now:'; git --no-pager diff --stat -- api charts config docs; exit 1; }

# This crawls for five minutes, and writes more pictures to dist/console.
.PHONY: console-screenshot
console-screenshot: controlplane-for-tests ## Update docs/images/console.png.
	$(GO) test -count=1 -timeout 20m ./test/console -run TestScreenshots -screenshots $(CURDIR)/dist/console
	cp dist/console/overview-light.png docs/images/console.png

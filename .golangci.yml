# Only the linters in this list run. The comment beside each says what it finds.
version: "2"
run:
  timeout: 45m # the first run analyses the Kubernetes libraries
linters:
  default: none
  enable:
    - bidichk       # Unicode characters that make code display differently from how it compiles
    - bodyclose     # unclosed response bodies, which leak connections
    - containedctx  # contexts in structs, where they outlive their call
    - copyloopvar   # copies of loop variables, which Go 1.22 made unnecessary
    - depguard      # imports that break the layers in docs/development/architecture.md
    - durationcheck # a duration multiplied by a duration
    - errcheck      # unchecked errors
    - errchkjson    # values that cannot be encoded as JSON
    - errname       # errors that are not named ErrX or XError
    - errorlint     # type assertions that miss a wrapped error
    - exhaustive    # switches that miss a value of an enum
    - exptostd      # uses of golang.org/x/exp that the standard library covers
    - forbidigo     # sleeps, print calls, and the real clock where one is injected
    - forcetypeassert # unchecked type assertions, which can panic
    - gocheckcompilerdirectives # mistyped //go: directives, which the compiler ignores
    - gochecknoinits # init functions
    - gosec         # insecure calls
    - govet         # the mistakes that go vet finds
    - ineffassign   # assignments that have no effect
    - makezero      # appends to a slice that was made with a length
    - misspell      # misspelled words, which a search would miss
    - modernize     # code that a newer feature of Go or its library simplifies; go fix rewrites most of it
    - nilerr        # returning nil after an error
    - noctx         # requests without a context
    - nolintlint    # nolint comments without a linter and a reason
    - nosprintfhostport # host:port built with Sprintf, which breaks for IPv6
    - predeclared   # names that shadow a builtin
    - reassign      # assignments to another package's variables
    - revive        # undocumented exported names, and the other rules listed below
    - spancheck     # trace spans that are never ended
    - staticcheck   # many kinds of bug, and deprecated APIs
    - tparallel     # wrong use of t.Parallel
    - unconvert     # unnecessary conversions
    - unparam       # unused parameters and results
    - unused        # unused code
    - usetesting    # tests that should use t.Context or t.TempDir
    - wastedassign  # values that are overwritten before they are read
  settings:
    depguard:
      rules:
        # A directory of internal may import only the directories above it in
        # docs/development/architecture.md. The rules "reconcilers" and "providers" further restrict
        # who imports controller and providers.
        order-telemetry:
          files: ["**/internal/platform/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/telemetry}]
        order-crawl:
          files: ["**/internal/{platform,telemetry}/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/crawl}]
        order-provider:
          files: ["**/internal/{platform,telemetry,crawl}/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/provider}]
        order-dataplane:
          files: ["**/internal/{platform,telemetry,crawl,provider,providers}/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane}]
        order-input:
          files: ["**/internal/{platform,telemetry,crawl,provider,providers,dataplane}/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/input}]
        order-engine:
          files: ["**/internal/{platform,telemetry,crawl,provider,providers,dataplane,input}/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/engine}]
        order-host:
          files: ["**/internal/{platform,telemetry,crawl,provider,providers,dataplane,input,engine,controller}/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/host}]
        order-operator:
          files: ["**/internal/{platform,telemetry,crawl,provider,providers,dataplane,input,engine,controller,host}/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/operator}]
        order-cli:
          files: ["**/internal/{platform,telemetry,crawl,provider,providers,dataplane,input,engine,controller,host,operator}/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/cli}]
        order-testutil:
          files: ["**/internal/{platform,telemetry,crawl,provider,providers,dataplane,input,engine,controller,host,operator,cli}/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/testutil}]
        cli-basics: # these packages must work without an installation
          files: ["**/internal/cli/{output,exit,child,cmdline,cluster,logs}/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/cli/factory}]
        commands: # a command may use only its own subpackages
          files: ["**/internal/cli/*/**", "!$test"]
          list-mode: lax
          allow:
            - github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/doctor/
            - github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/host/
            - github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/requests/
            - github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/, desc: move what commands share into a package beside cli/cmd}]
        parts-of-doctor:
          files: ["**/internal/**", "!**/internal/cli/cmd/doctor/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/doctor/}]
        parts-of-host:
          files: ["**/internal/**", "!**/internal/cli/cmd/host/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/host/}]
        parts-of-requests:
          files: ["**/internal/**", "!**/internal/cli/cmd/requests/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/requests/}]
        parts-of-run:
          files: ["**/internal/**", "!**/internal/cli/cmd/run/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/}]
        gateway-parts: # what epx shares with the gateway is in crawl
          files: ["**/internal/{cli,host}/**"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/, desc: use internal/crawl or egressgateway}]
        cobra:
          files: ["$all", "!**/internal/cli/**", "!$test"]
          deny: [{pkg: github.com/spf13/cobra, desc: only internal/cli knows the commands}]
        reconcilers:
          files: ["**/internal/**", "**/cmd/**", "**/pkg/**", "**/api/**", "!**/internal/{operator,controller}/**", "!$test"]
          deny: [{pkg: github.com/egress-proxies/egress-proxies-operator/internal/controller/, desc: only internal/operator knows the controllers}]
        dataplane:
          files: ["**/internal/dataplane/**"]
          deny:
            - {pkg: k8s.io/client-go, desc: the data plane has no access to Kubernetes}
            - {pkg: sigs.k8s.io/controller-runtime, desc: the data plane has no access to Kubernetes}
        fleet:
          files: ["**/internal/engine/fleet/*.go"]
          deny:
            - {pkg: k8s.io/client-go, desc: only package informers links the Kubernetes client}
            - {pkg: sigs.k8s.io/controller-runtime, desc: only package informers links the Kubernetes client}
        frontend: # a front end and the protocols know nothing of retries and exits
          files: ["**/internal/dataplane/forwardproxy/*.go", "**/internal/dataplane/http1/*.go", "**/internal/dataplane/wire/*.go", "**/internal/dataplane/upstream/*.go", "!$test"]
          deny:
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi}
        transport: # the transport knows neither why a request is sent nor how its exit was chosen
          files: ["**/internal/dataplane/gateway/connections/transport/*.go", "!$test"]
          deny:
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits}
        exits: # package exits and the packages that it uses know nothing of HTTP or sockets
          files: ["**/internal/dataplane/gateway/exits/**", "**/internal/dataplane/gateway/judgement/*.go", "**/internal/dataplane/gateway/judgement/blocks/**", "**/internal/dataplane/gateway/judgement/quality/*.go", "**/internal/dataplane/gateway/limits/accounting/*.go", "**/internal/dataplane/gateway/limits/pacing/*.go", "**/internal/dataplane/gateway/reporting/requestlog/*.go", "!$test"]
          deny:
            - {pkg: net$}
            - {pkg: net/http}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/crawl/message}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream}
        stages: # the stages know messages, but no sockets and no HTTP version
          files: ["**/internal/dataplane/gateway/stages/retry/*.go", "**/internal/dataplane/gateway/stages/filter/*.go", "**/internal/dataplane/gateway/connections/control/*.go", "**/internal/dataplane/gateway/stages/pipeline/*.go", "**/internal/dataplane/gateway/stages/affinity/*.go", "**/internal/dataplane/gateway/stages/robots/*.go", "**/internal/dataplane/gateway/connections/requestbody/*.go", "**/internal/dataplane/gateway/connections/responsebody/*.go", "**/internal/dataplane/gateway/stages/resume/*.go", "**/internal/dataplane/gateway/stages/cache/*.go", "**/internal/dataplane/gateway/connections/tries/*.go", "!$test"]
          deny:
            - {pkg: net$}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream}
        retry: # package retry has no state that requests share
          files: ["**/internal/dataplane/gateway/stages/retry/*.go", "!$test"]
          deny:
            - {pkg: sync}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/filter}
        unlocked: # the judgement and the subpackages of exits leave locking to the Manager of exits
          files: ["**/internal/dataplane/gateway/exits/*/*.go", "**/internal/dataplane/gateway/judgement/*.go", "!$test"]
          deny:
            - {pkg: sync$}
        filter: # a filter does not know how an exit is chosen
          files: ["**/internal/dataplane/gateway/stages/filter/*.go", "!$test"]
          deny:
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/retry}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport}
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing}
        utls: # uTLS is a fork that lags behind crypto/tls
          files: ["$all", "!**/internal/dataplane/mirrortls/*.go"]
          deny:
            - {pkg: github.com/refraction-networking/utls, desc: only internal/dataplane/mirrortls may run it}
        policy:
          files: ["**/internal/crawl/policy/*.go", "!$test"]
          allow: [$gostd]
        client: # every crawler that uses pkg/client must compile its imports
          files: ["**/pkg/client/*.go", "!$test"]
          allow: [$gostd, golang.org/x/net/idna]
        providers:
          files: ["**/internal/**", "**/cmd/**", "**/pkg/**", "**/api/**", "!**/internal/operator/*.go", "!**/internal/providers/**", "!$test"]
          deny:
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/providers, desc: only internal/operator knows the providers}
        provider-types:
          files: ["**/internal/operator/**", "!$test"]
          deny:
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/providers/, desc: only package providers lists the types}
        catalog: # epx links the catalog, and must link no cloud SDK
          files: ["**/internal/provider/catalog/*.go", "!$test"]
          allow: [$gostd, github.com/egress-proxies/egress-proxies-operator/internal/platform/]
        tools:
          files: ["**/internal/**", "**/cmd/**", "**/pkg/**", "**/api/**"]
          deny:
            - {pkg: github.com/egress-proxies/egress-proxies-operator/hack/, desc: the tools use the product and its test helpers; not the reverse}
        controllers:
          files: ["**/internal/provider/**", "**/internal/providers/**"]
          deny:
            - {pkg: github.com/egress-proxies/egress-proxies-operator/internal/controller/, desc: a provider depends on no controller}
    errcheck:
      exclude-functions: # these write to a terminal, a hash or a buffer
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    errorlint:
      comparison: false # an error's class is exactly the sentinel that provider.Class returns
    gosec:
      excludes:
        - G304 # files are named by the operator's own configuration
        - G101 # this check mistakes the names of fields for credentials
    exhaustive:
      default-signifies-exhaustive: true
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.Sleep$
          msg: wait with internal/testutil/eventually, or step an injected clock
        - pattern: ^time\.(Now|Since|Until|After|AfterFunc|NewTimer|NewTicker)$
          msg: use the gateway's injected clock
        - pattern: ^print(ln)?$
          msg: log, or write to a given writer
    govet:
      enable-all: true
      disable:
        - fieldalignment # a readable order matters more than a few bytes
        - shadow         # err in an inner scope is idiomatic
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: context-as-argument
        - name: error-return
        - name: error-strings
          disabled: true # messages begin with the name of a Kubernetes kind ("Secret …")
        - name: receiver-naming
        - name: unexported-return
        - name: blank-imports
        - name: dot-imports
    staticcheck:
      checks:
        - all
        - -ST1005 # for the same reason as error-strings above
        - -ST1000 # revive checks package comments
        - -QF1008 # naming an embedded field can be clearer
    usetesting:
      os-temp-dir: true
  exclusions:
    generated: strict
    rules:
      - path: _test\.go
        linters: [bodyclose, forcetypeassert, gosec, errcheck, unparam, noctx, errchkjson, containedctx]
      - path: ^internal/dataplane/gateway/[^/]+_test\.go # newRig calls t.Parallel, which the linter does not see
        linters: [tparallel]
      - path-except: ^internal/dataplane/gateway/
        text: use the gateway's injected clock
      - path: _test\.go
        text: use the gateway's injected clock
      - path: ^(hack|test|internal/testutil)/
        linters: [gosec, noctx]
formatters:
  enable:
    - gofmt
issues:
  max-issues-per-linter: 0
  max-same-issues: 0

---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: sites.crawl.example.com
spec:
  group: crawl.example.com
  names:
    categories:
    - egress
    kind: Site
    listKind: SiteList
    plural: sites
    singular: site
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.hosts
      name: Hosts
      type: string
    - jsonPath: .spec.rateLimit.total
      name: Rate
      type: string
    - jsonPath: .spec.rateLimit.perExit
      name: Per-Exit
      type: string
    - jsonPath: .status.pacing.learnedPerExit
      name: Learned
      type: string
    - jsonPath: .status.pacing.waiting
      name: Waiting
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Status
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.hostsWithHeader.name
      name: Header
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Site says how a crawled site shows that it blocks a request,
          and how the exits of the Site's namespace are used for it.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: spec describes the site.
            properties:
              controlPath:
                description: |-
                  controlPath is a page that the site serves to every exit that it accepts, and not from a cache. The gateway requests it to
                  tell a banned exit from a forbidden URL, and then fetches no other page on its own. Defaults to a URL that the same client has
                  fetched recently.
                maxLength: 1024
                type: string
                x-kubernetes-validations:
                - message: 'controlPath must begin with / and have no # in it; percent-encode
                    spaces and characters outside ASCII'
                  rule: self.matches('^/[!-~]*$') && !self.contains('#')
              cooldown:
                description: |-
                  cooldown is how long a banned exit is not used for these hosts. Defaults to --cooldown-window. For exits that cannot be
                  replaced, use the length of the site's bans.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: cooldown must be between 1s and 720h
                  rule: '!self.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                    || (duration(self) >= duration(''1s'') && duration(self) <= duration(''720h''))'
                - message: must be a duration such as 90s, 1.5h or 1h30m, in the units
                    h, m, s and ms and at most 9999h
                  rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
              expect:
                description: |-
                  expect lists texts or patterns that good pages have. Unless a rule matches, a page with the status 200 or 202 that lacks one of them is
                  retried and marked as banned. That bans an exit only if a page that had the text has lost it.
                items:
                  description: ExpectedText describes what good pages have, as a text
                    or as a pattern.
                  properties:
                    pathPrefix:
                      description: |-
                        pathPrefix is how the path and query of those pages begin, as the client has sent them. With it, JSON, plain text and empty
                        responses are checked too. Defaults to every HTML page.
                      maxLength: 1024
                      type: string
                      x-kubernetes-validations:
                      - message: must begin with /; percent-encode spaces and characters
                          outside ASCII
                        rule: self.matches('^/[!-~]*$')
                    pattern:
                      description: |-
                        pattern is a regular expression in RE2 syntax that must match somewhere in the decompressed body, such as
                        `class="price">\d|Sold out`. An entry has either text or pattern.
                      maxLength: 512
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: must be a regular expression in RE2 syntax
                        rule: '''''.matches(self) in [true, false]'
                    text:
                      description: |-
                        text must occur in the decompressed body. It is compared as UTF-8, and case matters. A body that the gateway has not read to its
                        end is accepted.
                      maxLength: 1024
                      minLength: 1
                      type: string
                  type: object
                  x-kubernetes-validations:
                  - message: must have either text or pattern
                    rule: has(self.text) != has(self.pattern)
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              hosts:
                description: |-
                  hosts are host names, each with its subdomains, or IP addresses. They share cooldowns. "*" stands for every host that no
                  Site of the namespace names, and each of those is counted separately. If several Sites match a host, the one with the longest
                  matching host governs it, and then the one whose name sorts first. A Site needs either hosts or hostsWithHeader.
                items:
                  description: SiteHost is a host name or an IP address in the form
                    of a lease's target, or "*".
                  maxLength: 253
                  type: string
                  x-kubernetes-validations:
                  - message: must be a lower-case host name such as shop.example (which
                      includes its subdomains; without scheme, port, wildcard or trailing
                      dot; international names as xn--), an IP address in its shortest
                      form, or *
                    rule: 'self == ''*'' || (isIP(self) ? ip.isCanonical(self) : self.matches(''^[a-z0-9_-]{1,63}([.][a-z0-9_-]{1,63})*$'')
                      && !self.matches(''(^|[.])([0-9]+|0x[0-9a-f]*)$''))'
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              hostsWithHeader:
                description: |-
                  hostsWithHeader takes the place of hosts, and names a platform: the hosts whose inspected responses have this header field. Once
                  several of them reject the same exit, they share pauses and learned rates. Shopify is built in. Such a Site can have no other
                  field, because a host's platform is unknown until it has responded, and any host can forge a header field. Other settings come
                  from the host's own Site, or from the one for "*".
                properties:
                  contains:
                    description: contains is a text that the field's value must contain,
                      in any case. Without it, every value matches.
                    maxLength: 256
                    type: string
                  name:
                    description: name is the field's name, in any case.
                    maxLength: 128
                    type: string
                    x-kubernetes-validations:
                    - message: name must be the name of a header field, without a
                        colon
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                required:
                - name
                type: object
              insecureSkipVerify:
                description: |-
                  insecureSkipVerify makes inspection accept any certificate for these hosts, so that a proxy can read and forge their traffic.
                  It needs the operator's --inspect-allow-tenant-trust, and never applies to "*" or a public suffix such as co.uk.
                type: boolean
              learning:
                description: |-
                  learning says whether the gateway draws conclusions from rejections. With Disabled, it still retries, and keeps to rateLimit,
                  Crawl-delay and stated ends such as Retry-After. But it learns no rate, pauses and bans no exit on its own, and drops what it
                  has learned. Defaults to Enabled.
                enum:
                - Enabled
                - Disabled
                type: string
              maxTier:
                description: |-
                  maxTier is the highest tier of the proxies that these hosts may use, through the gateway and with a lease. If unset, every
                  tier may be used.
                format: int32
                maximum: 9
                minimum: 0
                type: integer
              maxTries:
                description: |-
                  maxTries limits how often an inspected request reaches the site. A try does not count if its proxy has failed, or if its exit was also
                  rejected for a URL that works. Without it, four tries count, and more while the site has rejected several recent tries. With a list of one
                  or two proxies, a URL that always gets 503 can then reach the site 14 times. The value 1 turns retries and control requests off.
                format: int32
                maximum: 20
                minimum: 1
                type: integer
              mirror:
                description: |-
                  mirror shows these hosts the client's own TLS handshake and HTTP/2 under inspection, instead of the gateway's handshake and
                  HTTP/1.1. It does not turn inspection on, and cannot be combined with passthrough.
                type: boolean
              passthrough:
                description: |-
                  passthrough makes the gateway relay TLS to these hosts unchanged, even if the client asks for inspection. Use it for clients
                  that pin certificates, and for sites that block inspected requests even with mirror.
                type: boolean
              rateLimit:
                description: |-
                  rateLimit paces the requests for these hosts across all gateway replicas. An uninspected tunnel counts as one request, and
                  direct leases are not paced. A lower rate that is learned from rate_limited responses applies as well.
                properties:
                  perExit:
                    description: perExit is the rate of each exit, such as 30/m.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be a rate above zero, such as 20/s, 30/m, 100/h
                        or 7/2s, with at most 999999 requests in at most 999 units
                      rule: self.matches('^([1-9][0-9]{0,5})/([1-9][0-9]{0,2})?([smh])$')
                  total:
                    description: total is the rate of all exits of the namespace together,
                      such as 20/s. Principals share it evenly.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be a rate above zero, such as 20/s, 30/m, 100/h
                        or 7/2s, with at most 999999 requests in at most 999 units
                      rule: self.matches('^([1-9][0-9]{0,5})/([1-9][0-9]{0,2})?([smh])$')
                type: object
              refuse:
                description: |-
                  refuse lists the kinds of request that get 403 from the gateway instead of an exit of this namespace: image, font, media, style,
                  script, or all. Only all works without inspection.
                items:
                  description: ResourceKind is a kind of request that a Site can refuse.
                  enum:
                  - image
                  - font
                  - media
                  - style
                  - script
                  - all
                  type: string
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
              repeatablePosts:
                description: |-
                  repeatablePosts lists how the paths of POSTs begin that only read, such as /graphql or /search. The gateway retries those like
                  a GET, if the body has at most 1 MiB. Every other POST reaches the site once.
                items:
                  description: PathPrefix is how a request's path and query begin,
                    as the client has sent them.
                  maxLength: 1024
                  type: string
                  x-kubernetes-validations:
                  - message: must begin with /; percent-encode spaces and characters
                      outside ASCII
                    rule: self.matches('^/[!-~]*$')
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
              robots:
                description: |-
                  robots makes the gateway obey each host's robots.txt. An inspected request for a disallowed URL gets 403. Only Crawl-delay applies
                  to an uninspected tunnel, and so with passthrough.
                properties:
                  userAgent:
                    description: |-
                      userAgent is the crawler's product token, such as examplebot. It selects the file's rules in any case, and those for * apply if
                      the file does not name it. The User-Agent of requests is not changed.
                    maxLength: 64
                    type: string
                    x-kubernetes-validations:
                    - message: must be the crawler's name without a version, such
                        as examplebot, in letters, digits, dots, hyphens and underscores
                      rule: self.matches('^[A-Za-z0-9_.-]+$')
                required:
                - userAgent
                type: object
              rules:
                description: rules classify the responses to inspected requests. The
                  first rule that matches decides, and the built-in rules follow.
                items:
                  description: SiteRule gives a result to the responses that it matches.
                  properties:
                    match:
                      description: match selects responses. It needs at least one
                        condition, and all of its conditions must hold.
                      minProperties: 1
                      properties:
                        bodyContains:
                          description: bodyContains is a text that the first 64 KiB
                            of the decompressed body must contain. It is compared
                            as UTF-8, and case matters.
                          maxLength: 1024
                          minLength: 1
                          type: string
                        header:
                          description: header is a header field that the response
                            must have.
                          properties:
                            contains:
                              description: contains is a text that the field's value
                                must contain, in any case. Without it, every value
                                matches.
                              maxLength: 256
                              type: string
                            name:
                              description: name is the field's name, in any case.
                              maxLength: 128
                              type: string
                              x-kubernetes-validations:
                              - message: name must be the name of a header field,
                                  without a colon
                                rule: self.matches('^[A-Za-z0-9_.-]+$')
                          required:
                          - name
                          type: object
                        pathPrefix:
                          description: pathPrefix is how the request's path and query
                            must begin, as the client has sent them.
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                          - message: pathPrefix must begin with /; percent-encode
                              spaces and characters outside ASCII
                            rule: self.matches('^/[!-~]*$')
                        status:
                          description: status lists status codes from 200 to 999,
                            of which the response must have one.
                          items:
                            format: int32
                            maximum: 999
                            minimum: 200
                            type: integer
                          maxItems: 32
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                    result:
                      description: result is what such a response means. The gateway
                        confirms banned with a control request before it bans the
                        exit.
                      enum:
                      - ok
                      - banned
                      - rate_limited
                      type: string
                  required:
                  - match
                  - result
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-type: atomic
              streaming:
                description: |-
                  streaming makes inspection pass each body on as it arrives, after at most a second for the rules that read it. The gateway then
                  holds no body back until it is complete, resumes none with Range, and starts no second try beside a silent one.
                type: boolean
            type: object
            x-kubernetes-validations:
            - fieldPath: .mirror
              message: mirror cannot be combined with passthrough, which turns inspection
                off
              rule: '!(has(self.mirror) && self.mirror && has(self.passthrough) &&
                self.passthrough)'
            - fieldPath: .hosts
              message: a Site needs hosts or hostsWithHeader
              reason: FieldValueRequired
              rule: has(self.hosts) || has(self.hostsWithHeader)
            - fieldPath: .hostsWithHeader
              messageExpression: '''cannot be combined with '' + (has(self.hosts)
                ? ''hosts'' : has(self.rules) ? ''rules'' : has(self.expect) ? ''expect''
                : has(self.cooldown) ? ''cooldown'' : has(self.maxTries) ? ''maxTries''
                : has(self.controlPath) ? ''controlPath'' : has(self.repeatablePosts)
                ? ''repeatablePosts'' : has(self.mirror) ? ''mirror'' : has(self.streaming)
                ? ''streaming'' : has(self.passthrough) ? ''passthrough'' : has(self.insecureSkipVerify)
                ? ''insecureSkipVerify'' : has(self.refuse) ? ''refuse'' : has(self.robots)
                ? ''robots'' : has(self.rateLimit) ? ''rateLimit'' : has(self.learning)
                ? ''learning'' : ''maxTier'') + ''; put that in a separate Site, for
                the hosts by name or for *'''
              reason: FieldValueForbidden
              rule: '!has(self.hostsWithHeader) || !(has(self.hosts) || has(self.rules)
                || has(self.expect) || has(self.cooldown) || has(self.maxTries) ||
                has(self.controlPath) || has(self.repeatablePosts) || has(self.mirror)
                || has(self.streaming) || has(self.passthrough) || has(self.insecureSkipVerify)
                || has(self.refuse) || has(self.robots) || has(self.rateLimit) ||
                has(self.learning) || has(self.maxTier))'
          status:
            default:
              observedGeneration: 0
            description: status says whether the Site is in use, and how it is paced.
            properties:
              conditions:
                description: |-
                  conditions has Ready, whose reason is InUse, PartlyShadowed or Shadowed. If all hosts are shadowed, it is False and Stalled is True.
                  While a field has no effect, Applied is False with the reason TenantTrustNotAllowed or HostTooBroad.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: lastTransitionTime must be a time in the form 2006-01-02T15:04:05Z
                  rule: self.all(c, c.lastTransitionTime >= timestamp('0001-01-01T00:00:00Z'))
              observedGeneration:
                description: observedGeneration is the generation of the spec that
                  this status describes.
                format: int64
                type: integer
              pacing:
                description: |-
                  pacing is present while the Site has a learned rate, or has had paced requests in the last minute. It is updated at most every
                  30 seconds, and only if a rate has changed by a tenth or the queue by a factor of two. /v1/usage has the current values.
                properties:
                  learnedPerExit:
                    description: learnedPerExit is the rate of each exit that was
                      learned from rate_limited responses. For "*", it is the lowest
                      of any host.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be a rate above zero, such as 20/s, 30/m, 100/h
                        or 7/2s, with at most 999999 requests in at most 999 units
                      rule: self.matches('^([1-9][0-9]{0,5})/([1-9][0-9]{0,2})?([smh])$')
                  perExit:
                    description: perExit is the rate of each exit, such as 30/m.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be a rate above zero, such as 20/s, 30/m, 100/h
                        or 7/2s, with at most 999999 requests in at most 999 units
                      rule: self.matches('^([1-9][0-9]{0,5})/([1-9][0-9]{0,2})?([smh])$')
                  total:
                    description: total is the rate of all exits of the namespace together,
                      such as 20/s. Principals share it evenly.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be a rate above zero, such as 20/s, 30/m, 100/h
                        or 7/2s, with at most 999999 requests in at most 999 units
                      rule: self.matches('^([1-9][0-9]{0,5})/([1-9][0-9]{0,2})?([smh])$')
                  waitSeconds:
                    description: waitSeconds is for how long the first of them has
                      waited.
                    format: int64
                    type: integer
                  waiting:
                    description: waiting counts the requests that wait for their turn.
                    format: int64
                    type: integer
                type: object
              shadowed:
                description: shadowed lists the hosts that another Site of the namespace
                  governs, because it names them too and its name sorts first.
                items:
                  description: ShadowedHost is a host that another Site governs.
                  properties:
                    by:
                      description: by is the name of the Site that governs it.
                      maxLength: 253
                      type: string
                    host:
                      description: host is an entry of spec.hosts.
                      maxLength: 253
                      type: string
                  required:
                  - by
                  - host
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

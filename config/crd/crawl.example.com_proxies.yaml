---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: proxies.crawl.example.com
spec:
  group: crawl.example.com
  names:
    categories:
    - egress
    kind: Proxy
    listKind: ProxyList
    plural: proxies
    shortNames:
    - epx
    singular: proxy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    - jsonPath: .spec.provider
      name: Provider
      type: string
    - jsonPath: .status.ip
      name: IP
      type: string
    - description: milliseconds of the last reported probe
      jsonPath: .status.latencyMillis
      name: Latency
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.mode
      name: Mode
      priority: 1
      type: string
    - jsonPath: .spec.placement.zone
      name: Zone
      priority: 1
      type: string
    - jsonPath: .status.providerID
      name: Provider ID
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: Proxy is one egress proxy with its own exit.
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
            description: spec is what the user asks for.
            properties:
              attributes:
                additionalProperties:
                  description: AttributeValue is shaped like a label value.
                  maxLength: 63
                  pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                  type: string
                description: attributes are what crawlers select by. Keys and values
                  are shaped like those of labels.
                maxProperties: 32
                type: object
                x-kubernetes-validations:
                - message: 'attribute keys must be shaped like label keys: [prefix/]name,
                    the name at most 63 letters, digits, ''-'', ''_'' and ''.'''
                  messageExpression: '"attribute keys must be shaped like label keys:
                    [prefix/]name, the name at most 63 letters, digits, ''-'', ''_''
                    and ''.''; wrong: ''" + self.filter(k, format.qualifiedName().validate(k).hasValue())[0]
                    + "''"'
                  rule: self.all(k, !format.qualifiedName().validate(k).hasValue())
              auth:
                description: auth names the credentials that the proxy asks of its
                  clients.
                properties:
                  secretRef:
                    description: 'secretRef names a Secret of type kubernetes.io/basic-auth,
                      labelled crawl.example.com/proxy-auth: "true".'
                    properties:
                      name:
                        description: name of the Secret.
                        maxLength: 253
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        type: string
                    required:
                    - name
                    type: object
                required:
                - secretRef
                type: object
              cloudInit:
                description: cloudInit is the user-data of the instance.
                properties:
                  inline:
                    description: inline is the template itself.
                    maxLength: 262144
                    minLength: 1
                    type: string
                  secretRef:
                    description: 'secretRef names a Secret of the Proxy''s namespace,
                      labelled crawl.example.com/cloud-init: "true".'
                    properties:
                      key:
                        description: key inside the Secret; user-data when unset.
                        maxLength: 253
                        pattern: ^[.]?[-_a-zA-Z0-9][-._a-zA-Z0-9]*$
                        type: string
                      name:
                        description: name of the Secret.
                        maxLength: 253
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        type: string
                    required:
                    - name
                    type: object
                type: object
                x-kubernetes-validations:
                - message: exactly one of inline and secretRef must be set
                  rule: has(self.inline) != has(self.secretRef)
              cordoned:
                description: cordoned keeps the proxy running and probed but offers
                  it to nobody new.
                type: boolean
              endpoint:
                description: endpoint is the address of an External proxy.
                properties:
                  host:
                    description: |-
                      host is an IPv4 address, an IPv6 address without brackets or zone and not IPv4-mapped, or a DNS name in lower case
                      without a trailing dot.
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: host must be an IPv4 address, an IPv6 address (no brackets,
                        no zone, not IPv4-mapped), or a lower-case DNS name whose
                        last label is not a number; the port goes into port
                      rule: isIP(self) || (!format.dns1123Subdomain().validate(self).hasValue()
                        && self.split('.').all(l, size(l) <= 63) && !self.matches('(^|[.])([0-9]+|0x[0-9a-f]*)$'))
                  port:
                    description: port of the proxy.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  scheme:
                    default: http
                    description: scheme in which clients speak to the proxy.
                    enum:
                    - http
                    type: string
                required:
                - host
                - port
                type: object
              healthCheck:
                description: 'healthCheck says how the proxy is probed. Absent, null
                  and {} mean the same: all defaults.'
                nullable: true
                properties:
                  expectedStatus:
                    description: expectedStatus is the HTTP status that counts as
                      healthy; unset means 204 for the default URL, else any 2xx.
                    format: int32
                    maximum: 599
                    minimum: 200
                    type: integer
                  failureThreshold:
                    description: failureThreshold is how many failures in a row turn
                      the proxy Unhealthy; 3 when unset.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  interval:
                    description: interval between probes; 30s when unset.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: interval must be between 1s and 24h
                      rule: '!self.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                        || (duration(self) >= duration(''1s'') && duration(self) <=
                        duration(''24h''))'
                    - message: must be a duration such as 90s, 1.5h or 1h30m, in the
                        units h, m, s and ms and at most 9999h
                      rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
                  successThreshold:
                    description: successThreshold is how many successes in a row turn
                      the proxy Healthy; 1 when unset.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  timeout:
                    description: timeout bounds one whole probe; the smaller of 10s
                      and interval when unset.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: timeout must be between 1s and 24h
                      rule: '!self.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                        || (duration(self) >= duration(''1s'') && duration(self) <=
                        duration(''24h''))'
                    - message: must be a duration such as 90s, 1.5h or 1h30m, in the
                        units h, m, s and ms and at most 9999h
                      rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
                  tls:
                    description: tls adjusts how the certificate of an https url is
                      verified.
                    nullable: true
                    properties:
                      caBundle:
                        description: caBundle holds PEM certificates trusted besides
                          the system's, at most 64 KiB before base64.
                        maxLength: 87384
                        type: string
                      insecureSkipVerify:
                        description: insecureSkipVerify turns verification off.
                        type: boolean
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .caBundle
                      message: caBundle must be base64 on one line of at most 65536
                        bytes
                      rule: '!has(self.caBundle) || (self.caBundle.matches(''^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$'')
                        && self.caBundle.size() / 4 * 3 - (self.caBundle.endsWith(''=='')
                        ? 2 : (self.caBundle.endsWith(''='') ? 1 : 0)) <= 65536)'
                  url:
                    description: url is fetched through the proxy; https://www.gstatic.com/generate_204
                      when unset.
                    maxLength: 2048
                    type: string
                    x-kubernetes-validations:
                    - message: url must be an absolute http or https URL in ASCII
                        with a host and, if any, a port from 1 to 65535, without user
                        and without fragment
                      rule: isURL(self) && self.matches('^(?i:https?)://[]A-Za-z0-9._~:[-]+([/?][!-"$-~]*)?$')
                        && url(self).getHostname() != '' && (url(self).getPort() ==
                        '' || (url(self).getPort().size() <= 5 && int(url(self).getPort())
                        >= 1 && int(url(self).getPort()) <= 65535))
                type: object
                x-kubernetes-validations:
                - fieldPath: .timeout
                  message: timeout must not be longer than interval
                  messageExpression: '''timeout '' + self.timeout + '' must not be
                    longer than interval '' + (has(self.interval) ? self.interval
                    : ''30s, the default'')'
                  rule: '!has(self.timeout) || !self.timeout.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                    || duration(self.timeout) > duration(''24h'') || (has(self.interval)
                    && (!self.interval.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                    || duration(self.interval) < duration(''1s''))) || duration(self.timeout)
                    <= duration(has(self.interval) ? self.interval : ''30s'')'
              maxConcurrentLeases:
                description: maxConcurrentLeases bounds the leases held on the proxy
                  at one time; unset means no bound.
                format: int32
                maximum: 1000000
                minimum: 1
                type: integer
              mode:
                default: Managed
                description: mode says who keeps the proxy alive. It cannot be changed.
                enum:
                - Managed
                - External
                type: string
                x-kubernetes-validations:
                - message: mode is immutable
                  rule: self == oldSelf
              placement:
                description: placement says where and on what the instance runs. Which
                  members count depends on the provider.
                properties:
                  image:
                    description: image is the provider's name or address of an image.
                    maxLength: 1024
                    pattern: ^[-A-Za-z0-9_.:/@]+$
                    type: string
                  machineType:
                    description: machineType is the provider's name of a machine shape.
                    maxLength: 253
                    pattern: ^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$
                    type: string
                  region:
                    description: region is the provider's name of a region.
                    maxLength: 253
                    pattern: ^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$
                    type: string
                  zone:
                    description: zone is the provider's name of a zone or host.
                    maxLength: 253
                    pattern: ^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$
                    type: string
                type: object
              port:
                description: port is where the proxy listens; 3128 when unset.
                format: int32
                maximum: 65535
                minimum: 1
                type: integer
              provider:
                description: provider is the name of an entry in the operator's providers
                  configuration. It cannot be changed.
                maxLength: 63
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
                x-kubernetes-validations:
                - message: provider is immutable
                  rule: self == oldSelf
              replaceUnhealthyAfter:
                description: replaceUnhealthyAfter replaces the instance after it
                  was Unhealthy for that long; unset means never.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: replaceUnhealthyAfter must be between 1m and 720h
                  rule: '!self.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                    || (duration(self) >= duration(''1m'') && duration(self) <= duration(''720h''))'
                - message: must be a duration such as 90s, 1.5h or 1h30m, in the units
                    h, m, s and ms and at most 9999h
                  rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
            type: object
            x-kubernetes-validations:
            - fieldPath: .provider
              message: provider is required when mode is Managed
              reason: FieldValueRequired
              rule: self.mode != 'Managed' || has(self.provider)
            - fieldPath: .endpoint
              message: endpoint is required when mode is External
              reason: FieldValueRequired
              rule: self.mode != 'External' || has(self.endpoint)
            - fieldPath: .endpoint
              message: endpoint is forbidden when mode is Managed
              reason: FieldValueForbidden
              rule: self.mode != 'Managed' || !has(self.endpoint)
            - fieldPath: .provider
              message: provider is forbidden when mode is External
              reason: FieldValueForbidden
              rule: self.mode != 'External' || !has(self.provider)
            - fieldPath: .placement
              message: placement is forbidden when mode is External
              reason: FieldValueForbidden
              rule: self.mode != 'External' || !has(self.placement)
            - fieldPath: .cloudInit
              message: cloudInit is forbidden when mode is External
              reason: FieldValueForbidden
              rule: self.mode != 'External' || !has(self.cloudInit)
            - fieldPath: .port
              message: 'port is forbidden when mode is External: it is part of endpoint'
              reason: FieldValueForbidden
              rule: self.mode != 'External' || !has(self.port)
            - fieldPath: .replaceUnhealthyAfter
              message: replaceUnhealthyAfter is forbidden when mode is External
              reason: FieldValueForbidden
              rule: self.mode != 'External' || !has(self.replaceUnhealthyAfter)
          status:
            description: status is what the operator last saw.
            properties:
              conditions:
                description: conditions are Provisioned, Healthy and Ready.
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
              credentialRevision:
                description: |-
                  credentialRevision stands for the credentials that the condition Healthy speaks of, and tells nothing about them. It
                  changes when rotated ones are first seen to work.
                maxLength: 64
                type: string
              drainingSince:
                description: drainingSince is when the instance was withdrawn in order
                  to be replaced.
                format: date-time
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                type: string
              exitAddress:
                description: exitAddress is the source address that targets see, where
                  the provider knows it.
                maxLength: 64
                type: string
              instance:
                description: instance is the record of the creation under providerID.
                properties:
                  attempt:
                    description: attempt numbers the instances of this Proxy. It grows
                      only when the one before is proven absent.
                    format: int64
                    minimum: 1
                    type: integer
                  ran:
                    description: 'ran says that the instance has been seen running:
                      from then on it is replaced, within the budget, not given up.'
                    type: boolean
                  requestedAt:
                    description: requestedAt opens the window in which a creation
                      may be sent and may still become visible.
                    format: date-time
                    pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                    type: string
                required:
                - attempt
                - requestedAt
                type: object
              ip:
                description: 'ip is where clients reach the proxy: an address, or
                  the host of an External one.'
                maxLength: 253
                type: string
              lastHealthCheckTime:
                description: lastHealthCheckTime is the time of the last probe that
                  changed this status, not of the last probe.
                format: date-time
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,9})?Z$
                type: string
              latch:
                description: latch holds back further attempts after a failure.
                properties:
                  attempts:
                    description: attempts counts failures in a row.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  nextRetryTime:
                    description: nextRetryTime is when it is tried again anyway.
                    format: date-time
                    pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                    type: string
                  reason:
                    description: reason is the Provisioned reason that set the latch.
                    maxLength: 64
                    type: string
                  revision:
                    description: revision is that of the provider entry that failed,
                      and of the credentials.
                    maxLength: 64
                    type: string
                  specMark:
                    description: specMark is the desired spec mark that failed.
                    maxLength: 64
                    type: string
                required:
                - reason
                type: object
              latencyMillis:
                description: latencyMillis is the duration of the last reported probe
                  in milliseconds.
                format: int64
                minimum: 0
                type: integer
              observedGeneration:
                description: observedGeneration is the generation of the spec that
                  this status speaks of.
                format: int64
                minimum: 0
                type: integer
              phase:
                description: phase sums the conditions up for people.
                maxLength: 64
                type: string
              port:
                description: port is where clients reach the proxy.
                format: int32
                maximum: 65535
                minimum: 0
                type: integer
              providerID:
                description: |-
                  providerID names the only place where the instance can be, scope included. It is written before the instance is
                  created.
                maxLength: 1024
                type: string
              recreations:
                description: recreations counts instances in a row that died young.
                properties:
                  count:
                    description: count of them.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  lastTime:
                    description: lastTime is when the last one was found dead.
                    format: date-time
                    pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                    type: string
                required:
                - count
                - lastTime
                type: object
              replaced:
                description: replaced is the value of the replace annotation that
                  the recorded attempt answers.
                maxLength: 1024
                type: string
              replacingSince:
                description: |-
                  replacingSince is when the replacement of the instance began. It holds one of the provider's places for
                  replacements until the new instance is healthy.
                format: date-time
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                type: string
            type: object
        required:
        - spec
        type: object
    selectableFields:
    - jsonPath: .spec.provider
    - jsonPath: .spec.mode
    served: true
    storage: true
    subresources:
      status: {}

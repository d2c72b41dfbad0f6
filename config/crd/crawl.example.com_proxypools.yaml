---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: proxypools.crawl.example.com
spec:
  group: crawl.example.com
  names:
    categories:
    - egress
    kind: ProxyPool
    listKind: ProxyPoolList
    plural: proxypools
    shortNames:
    - epp
    singular: proxypool
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.desiredReplicas
      name: Desired
      type: integer
    - jsonPath: .status.replicas
      name: Current
      type: integer
    - jsonPath: .status.readyReplicas
      name: Ready
      type: integer
    - jsonPath: .status.updatedReplicas
      name: Up-to-date
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Status
      type: string
    - jsonPath: .status.conditions[?(@.type=="UpToDate")].reason
      name: Rollout
      type: string
    - jsonPath: .status.conditions[?(@.type=="RotationBlocked")].reason
      name: Rotation
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: ProxyPool keeps a number of Managed Proxies, and replaces those
          that are banned, old, unhealthy or out of date.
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
            description: spec is the desired state of the pool.
            properties:
              autoscaling:
                description: autoscaling derives the number of members from the load.
                properties:
                  loadPerProxy:
                    description: |-
                      loadPerProxy is the number of leases, sessions and gateway connections that one member should carry. Defaults to
                      template.spec.maxConcurrentLeases, or to 10 without it.
                    format: int32
                    maximum: 1000000
                    minimum: 1
                    type: integer
                  maxReplicas:
                    description: maxReplicas is the largest desired number of members.
                      Replacements can add to it, as strategy.maxSurge describes.
                    format: int32
                    maximum: 10000
                    minimum: 1
                    type: integer
                  minReplicas:
                    description: minReplicas is the number of members without load.
                      Defaults to 0.
                    format: int32
                    minimum: 0
                    type: integer
                  scaleDownDelay:
                    description: scaleDownDelay is how long the load must stay lower
                      before members are removed. Defaults to 10m.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: scaleDownDelay must be between 1s and 24h
                      rule: '!self.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                        || (duration(self) >= duration(''1s'') && duration(self) <=
                        duration(''24h''))'
                    - message: must be a duration such as 90s, 1.5h or 1h30m, in the
                        units h, m, s and ms and at most 9999h
                      rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
                  spare:
                    description: spare is the number of extra members while there
                      is any load. Defaults to 0.
                    format: int32
                    minimum: 0
                    type: integer
                required:
                - maxReplicas
                type: object
                x-kubernetes-validations:
                - fieldPath: .minReplicas
                  message: minReplicas must not be greater than maxReplicas
                  rule: '!has(self.minReplicas) || self.minReplicas <= self.maxReplicas'
                - fieldPath: .spare
                  message: spare must be less than maxReplicas
                  rule: '!has(self.spare) || self.spare < self.maxReplicas'
              placements:
                description: placements spread the members over providers and locations.
                  If one fails, the others take its share.
                items:
                  description: PoolPlacement is one variant of a pool's template.
                  properties:
                    attributes:
                      additionalProperties:
                        description: AttributeValue follows the syntax of a Kubernetes
                          label value.
                        maxLength: 63
                        pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                        type: string
                      description: attributes are added to the template's, and replace
                        those with the same key.
                      maxProperties: 8
                      type: object
                      x-kubernetes-validations:
                      - message: keys must have the form [prefix/]name, the name at
                          most 63 letters, digits, '-', '_' and '.'
                        rule: self.all(k, !format.qualifiedName().validate(k).hasValue())
                      - message: the attribute pool is set by the operator
                        rule: '!(''pool'' in self)'
                    name:
                      description: name identifies the placement in the status and
                        in the label crawl.example.com/pool-placement of its members.
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    placement:
                      description: placement replaces those fields of the template's
                        placement that it sets.
                      properties:
                        image:
                          description: image is the name or address of an image, as
                            the provider defines it.
                          maxLength: 1024
                          pattern: ^[-A-Za-z0-9_.:/@]+$
                          type: string
                        machineType:
                          description: machineType is the name of a machine type,
                            as the provider defines it.
                          maxLength: 253
                          pattern: ^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$
                          type: string
                        region:
                          description: region is the name of a region, as the provider
                            defines it.
                          maxLength: 253
                          pattern: ^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$
                          type: string
                        zone:
                          description: zone is the name of a zone or host, as the
                            provider defines it.
                          maxLength: 253
                          pattern: ^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$
                          type: string
                      type: object
                    provider:
                      description: provider replaces the template's provider.
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    weight:
                      description: |-
                        weight is the placement's share of the members, relative to the other weights. Defaults to 1. A placement with weight 0 gets
                        new members only while all others are skipped, or for waiting requests that only it matches.
                      format: int32
                      maximum: 10000
                      minimum: 0
                      type: integer
                  required:
                  - name
                  type: object
                maxItems: 32
                minItems: 1
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: at least one placement must have a weight above 0
                  rule: self.exists(p, !has(p.weight) || p.weight > 0)
              replicas:
                description: replicas is the number of members. Set either replicas
                  or autoscaling.
                format: int32
                maximum: 10000
                minimum: 0
                type: integer
              rotation:
                description: rotation says when a working member is replaced to get
                  a new exit.
                properties:
                  afterBans:
                    description: |-
                      afterBans is the number of banned reports within --cooldown-window at which a member is replaced. Each lease or session counts
                      once. It applies only to members whose exit address is known.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  maxAge:
                    description: maxAge is the age at which a member is replaced.
                      Each member's limit is up to 10% lower, so that they do not
                      all expire at once.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: maxAge must be between 1m and 8760h
                      rule: '!self.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                        || (duration(self) >= duration(''1m'') && duration(self) <=
                        duration(''8760h''))'
                    - message: must be a duration such as 90s, 1.5h or 1h30m, in the
                        units h, m, s and ms and at most 9999h
                      rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
                  maxPerHour:
                    description: |-
                      maxPerHour limits the members that are created in any hour because of age, bans, cooldowns or failed health checks. Defaults
                      to the desired number of members, and at least 10.
                    format: int32
                    maximum: 1000000
                    minimum: 1
                    type: integer
                type: object
              strategy:
                description: strategy limits how many members are replaced at once.
                properties:
                  maxSurge:
                    anyOf:
                    - type: integer
                    - type: string
                    description: |-
                      maxSurge is how many members may exist beyond the desired number, as a number or a percentage that is rounded up. If it is not set,
                      the limit is 25%, and banned members do not count towards it while requests wait for the site that has banned them.
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: maxSurge must be a number from 0 to 10000 or a percentage
                        from 0% to 100%
                      rule: 'type(self) == int ? (self >= 0 && self <= 10000) : self.matches(''^(100|[1-9]?[0-9])%$'')'
                  maxUnavailable:
                    anyOf:
                    - type: integer
                    - type: string
                    description: |-
                      maxUnavailable is how many Ready members may be removed before their replacements are Ready, as a number or a percentage that is
                      rounded down. Defaults to 0.
                    x-kubernetes-int-or-string: true
                    x-kubernetes-validations:
                    - message: maxUnavailable must be a number from 0 to 10000 or
                        a percentage from 0% to 100%
                      rule: 'type(self) == int ? (self >= 0 && self <= 10000) : self.matches(''^(100|[1-9]?[0-9])%$'')'
                type: object
                x-kubernetes-validations:
                - fieldPath: .maxSurge
                  message: maxSurge and maxUnavailable must not both be 0
                  rule: '!has(self.maxSurge) || !(string(self.maxSurge) in [''0'',
                    ''0%'']) || (has(self.maxUnavailable) && !(string(self.maxUnavailable)
                    in [''0'', ''0%'']))'
              template:
                description: template describes the members.
                properties:
                  metadata:
                    description: metadata is added to every member.
                    properties:
                      annotations:
                        additionalProperties:
                          description: AnnotationValue is the value of an annotation
                            in a template.
                          maxLength: 1024
                          type: string
                        description: annotations are added to every member. Any change
                          of crawl.example.com/replace replaces all members.
                        maxProperties: 32
                        type: object
                        x-kubernetes-validations:
                        - message: keys must have the form [prefix/]name, the name
                            at most 63 letters, digits, '-', '_' and '.'
                          rule: self.all(k, !format.qualifiedName().validate(k).hasValue())
                        - message: keys that begin with crawl.example.com/pool are
                            set by the operator
                          rule: self.all(k, !k.startsWith('crawl.example.com/pool'))
                      labels:
                        additionalProperties:
                          description: AttributeValue follows the syntax of a Kubernetes
                            label value.
                          maxLength: 63
                          pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                          type: string
                        description: labels are added to every member.
                        maxProperties: 32
                        type: object
                        x-kubernetes-validations:
                        - message: keys must have the form [prefix/]name, the name
                            at most 63 letters, digits, '-', '_' and '.'
                          rule: self.all(k, !format.qualifiedName().validate(k).hasValue())
                        - message: keys that begin with crawl.example.com/pool are
                            set by the operator
                          rule: self.all(k, !k.startsWith('crawl.example.com/pool'))
                    type: object
                  spec:
                    description: spec is the spec of every member.
                    properties:
                      attributes:
                        additionalProperties:
                          description: AttributeValue follows the syntax of a Kubernetes
                            label value.
                          maxLength: 63
                          pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                          type: string
                        description: attributes are key-value pairs that crawlers
                          use to select proxies. The operator adds the attribute pool.
                        maxProperties: 31
                        type: object
                        x-kubernetes-validations:
                        - message: keys must have the form [prefix/]name, the name
                            at most 63 letters, digits, '-', '_' and '.'
                          rule: self.all(k, !format.qualifiedName().validate(k).hasValue())
                        - message: the attribute pool is set by the operator
                          rule: '!(''pool'' in self)'
                      auth:
                        description: auth refers to the credentials that clients must
                          send to the members. Naming another Secret replaces the
                          members.
                        properties:
                          secretRef:
                            description: |-
                              secretRef refers to a Secret of type kubernetes.io/basic-auth in the namespace of the Proxy. The Secret must have
                              the label crawl.example.com/proxy-auth: "true".
                            properties:
                              name:
                                description: name is the name of the Secret.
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
                        description: cloudInit is the cloud-init user-data template.
                          A change, also of its Secret, replaces the members.
                        properties:
                          inline:
                            description: inline is the text of the template.
                            maxLength: 262144
                            minLength: 1
                            type: string
                          secretRef:
                            description: |-
                              secretRef refers to a Secret in the namespace of the Proxy that contains the template. The Secret must have the
                              label crawl.example.com/cloud-init: "true".
                            properties:
                              key:
                                description: key is the key in the Secret. Defaults
                                  to user-data.
                                maxLength: 253
                                pattern: ^[.]?[-_a-zA-Z0-9][-._a-zA-Z0-9]*$
                                type: string
                              name:
                                description: name is the name of the Secret.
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
                      healthCheck:
                        description: healthCheck configures how the members are probed.
                          A change reaches the existing members after a new member
                          has passed it.
                        nullable: true
                        properties:
                          expectedStatus:
                            description: |-
                              expectedStatus is the HTTP status that counts as healthy. Defaults to 204 for the default URL, and to any 2xx for
                              other URLs.
                            format: int32
                            maximum: 599
                            minimum: 200
                            type: integer
                          failureThreshold:
                            description: failureThreshold is the number of consecutive
                              failed probes that make the proxy Unhealthy. Defaults
                              to 3.
                            format: int32
                            maximum: 100
                            minimum: 1
                            type: integer
                          interval:
                            description: |-
                              interval is the time between probes. Defaults to 30s, or to 5m for a rotating Proxy or a working list entry with a price per GB and no observeExit.
                              Without this field, an imported list is probed every 30m while it is not used, and a proxy with a price per request once a day while it works.
                            maxLength: 32
                            type: string
                            x-kubernetes-validations:
                            - message: interval must be between 1s and 24h
                              rule: '!self.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                                || (duration(self) >= duration(''1s'') && duration(self)
                                <= duration(''24h''))'
                            - message: must be a duration such as 90s, 1.5h or 1h30m,
                                in the units h, m, s and ms and at most 9999h
                              rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
                          observeExit:
                            description: |-
                              observeExit says that url returns the caller's address: as plain text, in a JSON field such as ip, or as a line
                              ip=ADDRESS. That address becomes status.exitAddress if the provider reports none. A country on that page becomes
                              status.observedCountry, which a client's selector matches unless the Proxy has the attribute country.
                            type: boolean
                          successThreshold:
                            description: successThreshold is the number of consecutive
                              successful probes that make the proxy Healthy. Defaults
                              to 1.
                            format: int32
                            maximum: 100
                            minimum: 1
                            type: integer
                          timeout:
                            description: timeout is the time limit for one whole probe.
                              Defaults to 10s (90s with a price per request), or to
                              interval if that is shorter.
                            maxLength: 32
                            type: string
                            x-kubernetes-validations:
                            - message: timeout must be between 1s and 24h
                              rule: '!self.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                                || (duration(self) >= duration(''1s'') && duration(self)
                                <= duration(''24h''))'
                            - message: must be a duration such as 90s, 1.5h or 1h30m,
                                in the units h, m, s and ms and at most 9999h
                              rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
                          tls:
                            description: tls adjusts how the certificate of an https
                              url is verified.
                            nullable: true
                            properties:
                              caBundle:
                                description: |-
                                  caBundle contains PEM certificates to trust in addition to the system roots. It may be at most 64 KiB before base64
                                  encoding.
                                maxLength: 87384
                                type: string
                              insecureSkipVerify:
                                description: insecureSkipVerify disables certificate
                                  verification for probes.
                                type: boolean
                            type: object
                            x-kubernetes-validations:
                            - fieldPath: .caBundle
                              message: caBundle must be base64 on one line of at most
                                65536 bytes
                              rule: '!has(self.caBundle) || (self.caBundle.matches(''^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$'')
                                && self.caBundle.size() / 4 * 3 - (self.caBundle.endsWith(''=='')
                                ? 2 : (self.caBundle.endsWith(''='') ? 1 : 0)) <=
                                65536)'
                          url:
                            description: url is the URL that probes fetch through
                              the proxy. Defaults to https://www.gstatic.com/generate_204.
                            maxLength: 2048
                            type: string
                            x-kubernetes-validations:
                            - message: url must be an absolute http or https URL in
                                ASCII with a host and, if any, a port from 1 to 65535,
                                without user and without fragment
                              rule: isURL(self) && self.matches('^(?i:https?)://[]A-Za-z0-9._~:[-]+([/?][!-"$-~]*)?$')
                                && url(self).getHostname() != '' && (url(self).getPort()
                                == '' || (url(self).getPort().size() <= 5 && int(url(self).getPort())
                                >= 1 && int(url(self).getPort()) <= 65535))
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .timeout
                          message: timeout must not be longer than interval
                          messageExpression: '''timeout '' + self.timeout + '' must
                            not be longer than '' + (has(self.interval) ? ''interval
                            '' + self.interval : ''30s unless interval is set'')'
                          rule: '!has(self.timeout) || !self.timeout.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                            || duration(self.timeout) > duration(''24h'') || (has(self.interval)
                            && (!self.interval.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                            || duration(self.interval) < duration(''1s''))) || duration(self.timeout)
                            <= duration(has(self.interval) ? self.interval : ''30s'')'
                        - fieldPath: .observeExit
                          message: observeExit needs a url that returns the caller's
                            address
                          rule: '!has(self.observeExit) || !self.observeExit || has(self.url)'
                      maxConcurrentLeases:
                        description: maxConcurrentLeases is the maximum number of
                          active leases on each member. If unset, there is no limit.
                        format: int32
                        maximum: 1000000
                        minimum: 1
                        type: integer
                      mode:
                        description: mode can only be Managed.
                        enum:
                        - Managed
                        - External
                        type: string
                        x-kubernetes-validations:
                        - message: a pool can only have Managed members
                          rule: self == 'Managed'
                      placement:
                        description: placement selects the location, machine type
                          and image. A change replaces the members.
                        properties:
                          image:
                            description: image is the name or address of an image,
                              as the provider defines it.
                            maxLength: 1024
                            pattern: ^[-A-Za-z0-9_.:/@]+$
                            type: string
                          machineType:
                            description: machineType is the name of a machine type,
                              as the provider defines it.
                            maxLength: 253
                            pattern: ^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$
                            type: string
                          region:
                            description: region is the name of a region, as the provider
                              defines it.
                            maxLength: 253
                            pattern: ^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$
                            type: string
                          zone:
                            description: zone is the name of a zone or host, as the
                              provider defines it.
                            maxLength: 253
                            pattern: ^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$
                            type: string
                        type: object
                      port:
                        description: port is the port on which the members listen.
                          Defaults to 3128. A change replaces the members.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      price:
                        description: price is what each member costs, for usage and
                          Budgets. A change replaces no member.
                        properties:
                          perGB:
                            description: perGB is the price of 1,000,000,000 bytes
                              to or from the proxy, such as "4.5".
                            maxLength: 32
                            type: string
                            x-kubernetes-validations:
                            - message: must be a decimal number in quotes without
                                sign or currency, such as "4" or "0.006", with at
                                most nine digits on each side of the point
                              rule: self.matches('^[0-9]{1,9}([.][0-9]{1,9})?$')
                          perHour:
                            description: perHour is the price of each hour in which
                              the instance exists, or the Proxy if it is External,
                              such as "0.006".
                            maxLength: 32
                            type: string
                            x-kubernetes-validations:
                            - message: must be a decimal number in quotes without
                                sign or currency, such as "4" or "0.006", with at
                                most nine digits on each side of the point
                              rule: self.matches('^[0-9]{1,9}([.][0-9]{1,9})?$')
                          perRequest:
                            description: |-
                              perRequest is the price of each request that is sent through the proxy, such as "0.0015". Such a proxy takes only the gateway's
                              inspected and plain HTTP requests, and is probed rarely. Give it a higher tier than your other proxies.
                            maxLength: 32
                            type: string
                            x-kubernetes-validations:
                            - message: must be a decimal number in quotes without
                                sign or currency, such as "4" or "0.006", with at
                                most nine digits on each side of the point
                              rule: self.matches('^[0-9]{1,9}([.][0-9]{1,9})?$')
                        type: object
                      provider:
                        description: provider is the name of a provider in the operator's
                          providers file. A change replaces the members.
                        maxLength: 63
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                        type: string
                      replaceUnhealthyAfter:
                        description: replaceUnhealthyAfter is how long a member that
                          has been Ready may stay Unhealthy before the pool replaces
                          it. Defaults to 5m.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                        - message: replaceUnhealthyAfter must be between 1m and 720h
                          rule: '!self.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                            || (duration(self) >= duration(''1m'') && duration(self)
                            <= duration(''720h''))'
                        - message: must be a duration such as 90s, 1.5h or 1h30m,
                            in the units h, m, s and ms and at most 9999h
                          rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
                      tier:
                        description: |-
                          tier orders proxies by cost. A request gets the lowest tier that has a usable exit for its site. Defaults to 0. A change
                          replaces no member.
                        format: int32
                        maximum: 9
                        minimum: 0
                        type: integer
                      tls:
                        description: tls makes the members speak only TLS. A change,
                          also of its Secret, replaces the members.
                        properties:
                          secretRef:
                            description: |-
                              secretRef refers to a Secret of type kubernetes.io/tls in the namespace of the Proxy. The Secret must have the label
                              crawl.example.com/proxy-auth: "true".
                            properties:
                              name:
                                description: name is the name of the Secret.
                                maxLength: 253
                                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                                type: string
                            required:
                            - name
                            type: object
                        required:
                        - secretRef
                        type: object
                    type: object
                required:
                - spec
                type: object
            required:
            - template
            type: object
            x-kubernetes-validations:
            - fieldPath: .replicas
              message: exactly one of replicas and autoscaling must be set; an apply
                does not remove replicas after kubectl scale, so replace it with autoscaling
                in kubectl edit; to resize an autoscaled pool, change minReplicas
                and maxReplicas
              rule: has(self.replicas) != has(self.autoscaling)
            - fieldPath: .template.spec.provider
              message: provider is required unless every placement names one
              reason: FieldValueRequired
              rule: has(self.template.spec.provider) || (has(self.placements) && self.placements.all(p,
                has(p.provider)))
            - fieldPath: .autoscaling.loadPerProxy
              message: loadPerProxy must not be greater than template.spec.maxConcurrentLeases
              rule: '!has(self.autoscaling) || !has(self.autoscaling.loadPerProxy)
                || !has(self.template.spec.maxConcurrentLeases) || self.autoscaling.loadPerProxy
                <= self.template.spec.maxConcurrentLeases'
            - fieldPath: .placements
              message: the template and a placement may have at most 31 attributes
                together
              rule: '!has(self.placements) || !has(self.template.spec.attributes)
                || self.placements.all(p, !has(p.attributes) || size(p.attributes)
                + size(self.template.spec.attributes) <= 31)'
          status:
            default:
              observedGeneration: 0
            description: status is the state that the operator last observed.
            properties:
              conditions:
                description: conditions are Ready, UpToDate and RotationBlocked. Reconciling,
                  Stalled and UnownedProxies are present only while they are True.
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
              desiredReplicas:
                description: desiredReplicas is spec.replicas, or the number that
                  autoscaling has chosen.
                format: int32
                type: integer
              lastOrdinal:
                description: lastOrdinal is the highest number that the operator has
                  seen at the end of a member's name.
                format: int64
                minimum: 0
                type: integer
              observedGeneration:
                description: observedGeneration is the generation of the spec that
                  this status describes.
                format: int64
                type: integer
              placements:
                description: placements has one entry for each placement. A pool without
                  spec.placements has one named default.
                items:
                  description: PlacementStatus is the state of one placement.
                  properties:
                    failure:
                      description: |-
                        failure describes the last failure to create a member here. It is removed when the placement is changed or a later member
                        becomes Ready. After a quota error, only a member that becomes Ready after retryTime counts.
                      properties:
                        capacity:
                          description: |-
                            capacity is how many members the provider had when it reported a quota or a stock-out. Until retryTime, the placement gets
                            new members only while the provider has fewer.
                          format: int32
                          maximum: 1000000
                          minimum: 0
                          type: integer
                        count:
                          description: count is the number of consecutive failures.
                            Each one doubles the time for which the placement is skipped.
                          format: int32
                          maximum: 1000
                          minimum: 1
                          type: integer
                        message:
                          description: message is the message that the failed member
                            reported.
                          maxLength: 1024
                          type: string
                        reason:
                          description: reason is the reason that the failed member
                            reported.
                          maxLength: 64
                          type: string
                        retryTime:
                          description: retryTime is when the placement is tried again.
                          format: date-time
                          pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                          type: string
                        templateHash:
                          description: templateHash identifies the template that failed.
                          maxLength: 64
                          type: string
                      required:
                      - count
                      - reason
                      - retryTime
                      - templateHash
                      type: object
                    name:
                      description: name is the name of the placement.
                      maxLength: 63
                      type: string
                    readyReplicas:
                      description: readyReplicas is the number of those members that
                        are Ready.
                      format: int32
                      type: integer
                    replicas:
                      description: replicas is the number of its members that are
                        not being deleted.
                      format: int32
                      type: integer
                  required:
                  - name
                  - readyReplicas
                  - replicas
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              readyReplicas:
                description: readyReplicas is the number of members that are Ready
                  and not being deleted.
                format: int32
                type: integer
              replicas:
                description: replicas is the number of members that are not being
                  deleted.
                format: int32
                type: integer
              rotation:
                description: rotation is what the operator must remember across restarts
                  to limit replacements.
                properties:
                  recent:
                    description: recent counts the replacements that spec.rotation.maxPerHour
                      applies to, by minute. Entries older than an hour are ignored.
                    items:
                      description: Replacements is a number of replacements.
                      properties:
                        count:
                          description: count is their number.
                          format: int32
                          maximum: 2147483647
                          minimum: 1
                          type: integer
                        lastTime:
                          description: lastTime is when the last one began.
                          format: date-time
                          pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                          type: string
                      required:
                      - count
                      - lastTime
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  repeatedExits:
                    description: repeatedExits counts the consecutive new members
                      whose exit was already banned.
                    properties:
                      count:
                        description: count is their number.
                        format: int32
                        maximum: 2147483647
                        minimum: 1
                        type: integer
                      lastTime:
                        description: lastTime is when the last one began.
                        format: date-time
                        pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                        type: string
                    required:
                    - count
                    - lastTime
                    type: object
                type: object
              selector:
                description: selector is the label selector of the members.
                maxLength: 128
                type: string
              updatedReplicas:
                description: updatedReplicas is the number of members that match the
                  template and are not being deleted.
                format: int32
                type: integer
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: metadata.name must be at most 63 characters, because it becomes
            a label and an attribute of the members
          rule: self.metadata.name.size() <= 63
    served: true
    storage: true
    subresources:
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.replicas
        statusReplicasPath: .status.replicas
      status: {}

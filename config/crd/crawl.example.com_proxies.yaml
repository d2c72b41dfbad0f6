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
        description: Proxy is one egress proxy that crawlers can lease.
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
            description: spec is the desired state of the proxy.
            properties:
              attributes:
                additionalProperties:
                  description: AttributeValue follows the syntax of a Kubernetes label
                    value.
                  maxLength: 63
                  pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                  type: string
                description: attributes are key-value pairs that crawlers use to select
                  proxies. They follow the syntax of Kubernetes labels.
                maxProperties: 32
                type: object
                x-kubernetes-validations:
                - message: 'attribute keys must be valid label keys: [prefix/]name,
                    the name at most 63 letters, digits, ''-'', ''_'' and ''.'''
                  messageExpression: '"attribute keys must be valid label keys: [prefix/]name,
                    the name at most 63 letters, digits, ''-'', ''_'' and ''.''; wrong:
                    ''" + self.filter(k, format.qualifiedName().validate(k).hasValue())[0]
                    + "''"'
                  rule: self.all(k, !format.qualifiedName().validate(k).hasValue())
              auth:
                description: auth refers to the credentials that clients must send
                  to the proxy.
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
                description: cloudInit is the cloud-init user-data template for the
                  instance.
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
                        description: key is the key in the Secret. Defaults to user-data.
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
              cordoned:
                description: cordoned stops new leases on the proxy. The proxy keeps
                  running and is still probed.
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
                        no zone, not IPv4-mapped), or a DNS name of lower-case ASCII
                        letters, digits, hyphens and dots, without a trailing dot,
                        whose last label is not a number; the scheme, port and credentials
                        have fields of their own
                      rule: isIP(self) || (!format.dns1123Subdomain().validate(self).hasValue()
                        && self.split('.').all(l, size(l) <= 63) && !self.matches('(^|[.])([0-9]+|0x[0-9a-f]*)$'))
                  port:
                    description: port is the port of the proxy.
                    format: int32
                    maximum: 65535
                    minimum: 1
                    type: integer
                  scheme:
                    default: http
                    description: |-
                      scheme is the protocol that clients use to connect to the proxy: http, https (HTTP over TLS to the proxy) or socks5
                      (the proxy resolves host names). A proxy that carries https:// URLs through CONNECT still has the scheme http.
                    enum:
                    - http
                    - https
                    - socks5
                    type: string
                  siteCA:
                    description: |-
                      siteCA has the PEM certificates of a vendor that signs for the sites behind it. Probes and inspection trust them through this
                      proxy alone. Without the operator's --inspect-allow-tenant-trust it has no effect, and the condition Applied is False.
                    maxLength: 65536
                    type: string
                    x-kubernetes-validations:
                    - message: siteCA must have PEM certificates, not encoded again
                        as base64, and no private key
                      rule: self.contains('-----BEGIN CERTIFICATE-----') && !self.contains('PRIVATE
                        KEY-----')
                  tls:
                    description: tls adjusts how the certificate of an https proxy
                      is verified.
                    properties:
                      caBundle:
                        description: |-
                          caBundle contains PEM certificates to trust in addition to the system roots. It may be at most 64 KiB before base64
                          encoding.
                        maxLength: 87384
                        type: string
                      serverName:
                        description: serverName is the name that the certificate must
                          have. Defaults to host.
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: serverName must have only lower-case ASCII letters,
                            digits, hyphens and dots, and must not start or end with
                            a dot or a hyphen
                          rule: self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .caBundle
                      message: caBundle must be base64 on one line of at most 65536
                        bytes
                      rule: '!has(self.caBundle) || (self.caBundle.matches(''^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$'')
                        && self.caBundle.size() / 4 * 3 - (self.caBundle.endsWith(''=='')
                        ? 2 : (self.caBundle.endsWith(''='') ? 1 : 0)) <= 65536)'
                required:
                - host
                - port
                type: object
                x-kubernetes-validations:
                - fieldPath: .tls
                  message: tls requires the scheme https
                  rule: '!has(self.tls) || (has(self.scheme) && self.scheme == ''https'')'
              healthCheck:
                description: healthCheck configures how the proxy is probed. If it
                  is absent, null or empty, the defaults apply.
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
                    description: failureThreshold is the number of consecutive failed
                      probes that make the proxy Unhealthy. Defaults to 3.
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
                        || (duration(self) >= duration(''1s'') && duration(self) <=
                        duration(''24h''))'
                    - message: must be a duration such as 90s, 1.5h or 1h30m, in the
                        units h, m, s and ms and at most 9999h
                      rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
                  observeExit:
                    description: |-
                      observeExit says that url returns the caller's address: as plain text, in a JSON field such as ip, or as a line
                      ip=ADDRESS. That address becomes status.exitAddress if the provider reports none. A country on that page becomes
                      status.observedCountry, which a client's selector matches unless the Proxy has the attribute country.
                    type: boolean
                  successThreshold:
                    description: successThreshold is the number of consecutive successful
                      probes that make the proxy Healthy. Defaults to 1.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  timeout:
                    description: timeout is the time limit for one whole probe. Defaults
                      to 10s (90s with a price per request), or to interval if that
                      is shorter.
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
                        description: |-
                          caBundle contains PEM certificates to trust in addition to the system roots. It may be at most 64 KiB before base64
                          encoding.
                        maxLength: 87384
                        type: string
                      insecureSkipVerify:
                        description: insecureSkipVerify disables certificate verification
                          for probes.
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
                    description: url is the URL that probes fetch through the proxy.
                      Defaults to https://www.gstatic.com/generate_204.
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
                    longer than '' + (has(self.interval) ? ''interval '' + self.interval
                    : ''30s unless interval is set'')'
                  rule: '!has(self.timeout) || !self.timeout.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                    || duration(self.timeout) > duration(''24h'') || (has(self.interval)
                    && (!self.interval.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                    || duration(self.interval) < duration(''1s''))) || duration(self.timeout)
                    <= duration(has(self.interval) ? self.interval : ''30s'')'
                - fieldPath: .observeExit
                  message: observeExit needs a url that returns the caller's address
                  rule: '!has(self.observeExit) || !self.observeExit || has(self.url)'
              maxConcurrentLeases:
                description: maxConcurrentLeases is the maximum number of active leases
                  on the proxy. If unset, there is no limit.
                format: int32
                maximum: 1000000
                minimum: 1
                type: integer
              mode:
                default: Managed
                description: mode is Managed if the operator creates the proxy, or
                  External if it already exists elsewhere. It cannot be changed.
                enum:
                - Managed
                - External
                type: string
                x-kubernetes-validations:
                - message: mode is immutable
                  rule: self == oldSelf
              placement:
                description: placement selects the location, machine type and image
                  of the instance. Each provider supports different fields.
                properties:
                  image:
                    description: image is the name or address of an image, as the
                      provider defines it.
                    maxLength: 1024
                    pattern: ^[-A-Za-z0-9_.:/@]+$
                    type: string
                  machineType:
                    description: machineType is the name of a machine type, as the
                      provider defines it.
                    maxLength: 253
                    pattern: ^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$
                    type: string
                  region:
                    description: region is the name of a region, as the provider defines
                      it.
                    maxLength: 253
                    pattern: ^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$
                    type: string
                  zone:
                    description: zone is the name of a zone or host, as the provider
                      defines it.
                    maxLength: 253
                    pattern: ^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$
                    type: string
                type: object
              port:
                description: port is the port on which a Managed proxy listens. Defaults
                  to 3128.
                format: int32
                maximum: 65535
                minimum: 1
                type: integer
              price:
                description: price is what the proxy costs, for usage and Budgets.
                properties:
                  perGB:
                    description: perGB is the price of 1,000,000,000 bytes to or from
                      the proxy, such as "4.5".
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be a decimal number in quotes without sign or
                        currency, such as "4" or "0.006", with at most nine digits
                        on each side of the point
                      rule: self.matches('^[0-9]{1,9}([.][0-9]{1,9})?$')
                  perHour:
                    description: perHour is the price of each hour in which the instance
                      exists, or the Proxy if it is External, such as "0.006".
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be a decimal number in quotes without sign or
                        currency, such as "4" or "0.006", with at most nine digits
                        on each side of the point
                      rule: self.matches('^[0-9]{1,9}([.][0-9]{1,9})?$')
                  perRequest:
                    description: |-
                      perRequest is the price of each request that is sent through the proxy, such as "0.0015". Such a proxy takes only the gateway's
                      inspected and plain HTTP requests, and is probed rarely. Give it a higher tier than your other proxies.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: must be a decimal number in quotes without sign or
                        currency, such as "4" or "0.006", with at most nine digits
                        on each side of the point
                      rule: self.matches('^[0-9]{1,9}([.][0-9]{1,9})?$')
                type: object
              provider:
                description: provider is the name of a provider in the operator's
                  providers file. It cannot be changed.
                maxLength: 63
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
                x-kubernetes-validations:
                - message: provider is immutable
                  rule: self == oldSelf
              replaceUnhealthyAfter:
                description: |-
                  replaceUnhealthyAfter is how long the instance may stay Unhealthy before the operator replaces it. If unset, an
                  Unhealthy instance is not replaced.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: replaceUnhealthyAfter must be between 1m and 720h
                  rule: '!self.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                    || (duration(self) >= duration(''1m'') && duration(self) <= duration(''720h''))'
                - message: must be a duration such as 90s, 1.5h or 1h30m, in the units
                    h, m, s and ms and at most 9999h
                  rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
              rotating:
                description: rotating declares that the endpoint of an External proxy
                  has many exits, as those of residential and mobile vendors do.
                properties:
                  choices:
                    additionalProperties:
                      description: ChoiceValues are the values that a client may select
                        for one key.
                      items:
                        maxLength: 63
                        pattern: ^([*]|([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                        type: string
                      maxItems: 256
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: atomic
                    description: |-
                      choices are further selectors that the Proxy satisfies, with the values that it admits for each. "*" admits any value of letters and
                      digits. Outside brackets, a placeholder that the client has not selected gets the first value. A key is a lower-case word that a
                      template uses and that is not an attribute.
                    maxProperties: 8
                    type: object
                  errors:
                    description: errors give a meaning to the vendor's own responses.
                      The first match decides.
                    items:
                      description: VendorError gives a meaning to the responses of
                        a vendor that it matches.
                      properties:
                        match:
                          description: match selects responses. All of its conditions
                            must hold.
                          minProperties: 1
                          properties:
                            bodyContains:
                              description: bodyContains is a text that the first 64
                                KiB of the decompressed body must contain. Case matters.
                              maxLength: 256
                              minLength: 1
                              type: string
                            header:
                              description: header is a header field that the response
                                must have.
                              properties:
                                contains:
                                  description: contains is a text that the field's
                                    value must contain, in any case. Without it, every
                                    value matches.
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
                            reasonContains:
                              description: reasonContains is a text that must follow
                                the status code in the status line, in any case.
                              maxLength: 256
                              minLength: 1
                              type: string
                            status:
                              description: status lists status codes from 400 to 599,
                                of which the response must have one.
                              items:
                                format: int32
                                maximum: 599
                                minimum: 400
                                type: integer
                              maxItems: 32
                              minItems: 1
                              type: array
                              x-kubernetes-list-type: atomic
                          type: object
                        meaning:
                          description: |-
                            meaning is Exhausted (the account has no traffic left, or is suspended), NoExit (another ID may work), SiteProhibited (the vendor
                            does not allow the site), RequestRefused (it does not allow this one request), AccountLimited or SiteLimited (its own rate limits).
                          enum:
                          - Exhausted
                          - NoExit
                          - SiteProhibited
                          - AccountLimited
                          - SiteLimited
                          - RequestRefused
                          type: string
                      required:
                      - match
                      - meaning
                      type: object
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: atomic
                  freeErrors:
                    description: freeErrors exempts the responses that match errors
                      from price.perRequest. A timeout is never free.
                    type: boolean
                  headers:
                    description: |-
                      headers are added to each inspected or plain HTTP request through this proxy, and replace the client's fields of the same names.
                      They are for a vendor that ends TLS and removes them, because the site gets them otherwise. Do not put secrets into them.
                    items:
                      description: VendorHeader is a header field with an instruction
                        for a vendor.
                      properties:
                        name:
                          description: name is the field's name, such as Zyte-Geolocation.
                          maxLength: 128
                          type: string
                          x-kubernetes-validations:
                          - message: name must be the name of a header field, without
                              a colon
                            rule: self.matches('^[A-Za-z0-9_.-]+$')
                          - message: name must not be a field that routes, frames
                              or authenticates the request, such as Host, Content-Length
                              or Cookie
                            rule: '!self.matches(''^(?i)(host|content-length|transfer-encoding|connection|keep-alive|te|trailer|upgrade|expect|cookie|authorization|proxy-.*)$'')'
                        value:
                          description: value is the field's value.
                          maxLength: 1024
                          type: string
                          x-kubernetes-validations:
                          - message: value must be printable ASCII characters, without
                              a space at either end
                            rule: self.matches('^[!-~]([ -~]*[!-~])?$')
                      required:
                      - name
                      - value
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  id:
                    description: id is the form of {id}. Defaults to 8 digits.
                    properties:
                      alphabet:
                        description: alphabet is Digits (without a leading zero) or
                          Alphanumeric (digits and lower-case letters). Defaults to
                          Digits.
                        enum:
                        - Digits
                        - Alphanumeric
                        type: string
                      length:
                        description: length is the number of characters. Defaults
                          to 8.
                        format: int32
                        maximum: 12
                        minimum: 4
                        type: integer
                    type: object
                  maxAge:
                    description: maxAge is how long the vendor keeps the exit of an
                      ID. An older ID is replaced. Defaults to 10m.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: maxAge must be between 10s and 168h
                      rule: '!self.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                        || (duration(self) >= duration(''10s'') && duration(self)
                        <= duration(''168h''))'
                    - message: must be a duration such as 90s, 1.5h or 1h30m, in the
                        units h, m, s and ms and at most 9999h
                      rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
                  password:
                    description: password is the template of the password. It can
                      also have {password}. Defaults to "{password}".
                    maxLength: 256
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: password must have only printable ASCII characters
                      rule: self.matches('^[ -~]*$')
                    - message: password has an unbalanced or nested bracket or brace
                      rule: self.matches('^([^][{}]|[{][^][{}]*[}]|[[]([^][{}]|[{][^][{}]*[}])*[]])*$')
                  ports:
                    description: ports takes the place of {id} for a vendor that has
                      one port for each exit.
                    properties:
                      from:
                        description: from is the first port.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      to:
                        description: to is the last port.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                    required:
                    - from
                    - to
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .to
                      message: to must be greater than from
                      rule: self.from < self.to
                  responseTimeout:
                    description: responseTimeout bounds each try with price.perRequest,
                      and should outlast the vendor's own retries. Defaults to 210s.
                    maxLength: 32
                    type: string
                    x-kubernetes-validations:
                    - message: responseTimeout must be between 1s and 10m
                      rule: '!self.matches(''^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$'')
                        || (duration(self) >= duration(''1s'') && duration(self) <=
                        duration(''10m''))'
                    - message: must be a duration such as 90s, 1.5h or 1h30m, in the
                        units h, m, s and ms and at most 9999h
                      rule: self.matches('^([0-9]{1,4}([.][0-9]+)?h|[0-9]{1,7}([.][0-9]+)?(ms|m|s)){1,4}$')
                  username:
                    description: |-
                      username is the template of the user name, such as "{username}[-cc-{country}]-sessid-{id}". {username} is the Secret's value, {id}
                      the ID of the exit, and any other placeholder a key of choices, whose value comes from the client's selector. {country:upper} gives
                      capitals. A part in brackets is left out if one of its values is missing. Defaults to "{username}".
                    maxLength: 256
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: username must have only printable ASCII characters
                      rule: self.matches('^[ -~]*$')
                    - message: username has an unbalanced or nested bracket or brace
                      rule: self.matches('^([^][{}]|[{][^][{}]*[}]|[[]([^][{}]|[{][^][{}]*[}])*[]])*$')
                    - message: username must not have a colon outside a placeholder,
                        because a colon ends the user name in Basic authentication
                      rule: self.matches('^([^:{]|[{][^}]*([}]|$))*$')
                type: object
                x-kubernetes-validations:
                - fieldPath: .username
                  message: username has an unknown placeholder; it can have {username},
                    {id} and the keys of choices, each also with :upper
                  messageExpression: '''username has the unknown placeholder %s; it
                    can have {username}, {id} and the keys of choices, each also with
                    :upper''.format([self.username.findAll(''[{][^][{}]*[}]'').filter(p,
                    !(p in [''{username}'', ''{username:upper}'', ''{id}'', ''{id:upper}'']
                    || (has(self.choices) && self.choices.exists(k, p in [''{'' +
                    k + ''}'', ''{'' + k + '':upper}'']))))[0]])'
                  rule: '!has(self.username) || self.username.findAll(''[{][^][{}]*[}]'').all(p,
                    p in [''{username}'', ''{username:upper}'', ''{id}'', ''{id:upper}'']
                    || (has(self.choices) && self.choices.exists(k, p in [''{'' +
                    k + ''}'', ''{'' + k + '':upper}''])))'
                - fieldPath: .password
                  message: password has an unknown placeholder; it can have {username},
                    {password}, {id} and the keys of choices, each also with :upper
                  messageExpression: '''password has the unknown placeholder %s; it
                    can have {username}, {password}, {id} and the keys of choices,
                    each also with :upper''.format([self.password.findAll(''[{][^][{}]*[}]'').filter(p,
                    !(p in [''{username}'', ''{username:upper}'', ''{password}'',
                    ''{password:upper}'', ''{id}'', ''{id:upper}''] || (has(self.choices)
                    && self.choices.exists(k, p in [''{'' + k + ''}'', ''{'' + k +
                    '':upper}'']))))[0]])'
                  rule: '!has(self.password) || self.password.findAll(''[{][^][{}]*[}]'').all(p,
                    p in [''{username}'', ''{username:upper}'', ''{password}'', ''{password:upper}'',
                    ''{id}'', ''{id:upper}''] || (has(self.choices) && self.choices.exists(k,
                    p in [''{'' + k + ''}'', ''{'' + k + '':upper}''])))'
                - fieldPath: .id
                  message: id is set, but neither username nor password has {id}
                  rule: '!has(self.id) || has(self.ports) || ((has(self.username)
                    ? self.username : '' '') + '' '' + (has(self.password) ? self.password
                    : '' '')).matches(''[{]id(:upper)?[}]'')'
                - fieldPath: .ports
                  message: ports cannot be combined with id or {id}
                  rule: '!has(self.ports) || !(has(self.id) || ((has(self.username)
                    ? self.username : '' '') + '' '' + (has(self.password) ? self.password
                    : '' '')).matches(''[{]id(:upper)?[}]''))'
                - fieldPath: .choices
                  message: a key of choices must be a lower-case letter and up to
                    31 more lower-case letters and digits, other than username, password
                    and id
                  messageExpression: '''the key %s of choices must be a lower-case
                    letter and up to 31 more lower-case letters and digits, other
                    than username, password and id''.format([self.choices.filter(k,
                    !(k.matches(''^[a-z][a-z0-9]{0,31}$'') && !(k in [''username'',
                    ''password'', ''id''])))[0]])'
                  rule: '!has(self.choices) || self.choices.all(k, k.matches(''^[a-z][a-z0-9]{0,31}$'')
                    && !(k in [''username'', ''password'', ''id'']))'
                - fieldPath: .choices
                  message: choices has a key that neither username nor password uses
                  messageExpression: '''choices has the key %s, which neither username
                    nor password uses''.format([self.choices.filter(k, !(!(k.matches(''^[a-z][a-z0-9]{0,31}$'')
                    && !(k in [''username'', ''password'', ''id''])) || ((has(self.username)
                    ? self.username : '' '') + '' '' + (has(self.password) ? self.password
                    : '' '')).contains(''{'' + k + ''}'') || ((has(self.username)
                    ? self.username : '' '') + '' '' + (has(self.password) ? self.password
                    : '' '')).contains(''{'' + k + '':upper}'')))[0]])'
                  rule: '!has(self.choices) || self.choices.all(k, !(k.matches(''^[a-z][a-z0-9]{0,31}$'')
                    && !(k in [''username'', ''password'', ''id''])) || ((has(self.username)
                    ? self.username : '' '') + '' '' + (has(self.password) ? self.password
                    : '' '')).contains(''{'' + k + ''}'') || ((has(self.username)
                    ? self.username : '' '') + '' '' + (has(self.password) ? self.password
                    : '' '')).contains(''{'' + k + '':upper}''))'
                - fieldPath: .choices
                  message: 'a placeholder outside brackets needs a default: put it
                    in brackets, or list a value before * in choices'
                  messageExpression: '''{%s} is outside brackets and needs a default:
                    put it in brackets, or list a value before * in choices''.format([self.choices.filter(k,
                    !(size(self.choices[k]) == 0 || self.choices[k][0] != ''*'' ||
                    !((has(self.username) ? self.username : '' '') + '' '' + (has(self.password)
                    ? self.password : '' '')).findAll(''[[][^]]*[]]|[{][^}]*[}]'').exists(p,
                    p in [''{'' + k + ''}'', ''{'' + k + '':upper}''])))[0]])'
                  rule: '!has(self.choices) || self.choices.all(k, size(self.choices[k])
                    == 0 || self.choices[k][0] != ''*'' || !((has(self.username) ?
                    self.username : '' '') + '' '' + (has(self.password) ? self.password
                    : '' '')).findAll(''[[][^]]*[]]|[{][^}]*[}]'').exists(p, p in
                    [''{'' + k + ''}'', ''{'' + k + '':upper}'']))'
              tier:
                description: tier orders proxies by cost. A request gets the lowest
                  tier that has a usable exit for its site. Defaults to 0.
                format: int32
                maximum: 9
                minimum: 0
                type: integer
              tls:
                description: tls makes a Managed proxy speak only TLS. A change, also
                  of its Secret, replaces the instance.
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
            - fieldPath: .tls
              message: 'tls is forbidden when mode is External: use endpoint.scheme
                and endpoint.tls'
              reason: FieldValueForbidden
              rule: self.mode != 'External' || !has(self.tls)
            - fieldPath: .rotating
              message: rotating is forbidden when mode is Managed
              reason: FieldValueForbidden
              rule: self.mode != 'Managed' || !has(self.rotating)
            - fieldPath: .auth
              message: auth is required when rotating has a username or password template
              reason: FieldValueRequired
              rule: '!has(self.rotating) || !(has(self.rotating.username) || has(self.rotating.password))
                || has(self.auth)'
            - fieldPath: .rotating.choices
              message: a key of choices must not also be an attribute
              messageExpression: '''the key %s of choices must not also be an attribute''.format([self.rotating.choices.filter(k,
                k in self.attributes)[0]])'
              rule: '!has(self.rotating) || !has(self.rotating.choices) || !has(self.attributes)
                || self.rotating.choices.all(k, !(k in self.attributes))'
            - fieldPath: .healthCheck.observeExit
              message: observeExit is forbidden with rotating, because the endpoint
                has many exits
              reason: FieldValueForbidden
              rule: '!has(self.rotating) || !has(self.healthCheck) || !has(self.healthCheck.observeExit)
                || !self.healthCheck.observeExit'
          status:
            default:
              observedGeneration: 0
            description: status is the state that the operator last observed.
            properties:
              conditions:
                description: conditions are Provisioned, Healthy and Ready. Reconciling
                  and Stalled are present only while they are True.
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
              credentialAlias:
                description: credentialAlias records that the credentials Secret was
                  replaced by one with the same content, which is not a rotation.
                properties:
                  revision:
                    description: revision is the revision of the current Secret.
                    maxLength: 64
                    type: string
                  sameAs:
                    description: sameAs is the revision of the earlier Secret, which
                      the operator keeps using.
                    maxLength: 64
                    type: string
                required:
                - revision
                - sameAs
                type: object
              credentialRevision:
                description: |-
                  credentialRevision is an opaque ID of the credentials that the Healthy condition applies to. It changes when a probe
                  first succeeds with rotated credentials.
                maxLength: 64
                type: string
              drainingSince:
                description: drainingSince is when the instance stopped accepting
                  new leases in order to be replaced.
                format: date-time
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                type: string
              exitAddress:
                description: |-
                  exitAddress is the source address that target sites see, if the provider reports it or spec.healthCheck.observeExit
                  is set.
                maxLength: 64
                type: string
              exitObserved:
                description: |-
                  exitObserved is true if exitAddress comes from probes and not from the provider. If exitAddress is empty at the same time,
                  the exit keeps changing.
                type: boolean
              firstReadyTime:
                description: firstReadyTime is when the Proxy first became Ready.
                  It is set only on members of a ProxyPool.
                format: date-time
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                type: string
              instance:
                description: instance describes the current attempt to create an instance
                  under providerID.
                properties:
                  attempt:
                    description: |-
                      attempt is the sequence number of the instance. It increases only after the previous instance is confirmed to be
                      gone.
                    format: int64
                    minimum: 1
                    type: integer
                  certificate:
                    description: certificate is the PEM certificate that the instance
                      was given through spec.tls.
                    maxLength: 16384
                    type: string
                  observedBy:
                    description: |-
                      observedBy is the ID of the installation that requested the instance, or that last looked it up at
                      the backend. It is set only on members of a ProxyPool.
                    maxLength: 63
                    type: string
                  otherInstallation:
                    description: |-
                      otherInstallation is the installation ID in the instance's ownership labels, if the instance has this
                      Proxy's UID but does not belong to observedBy. It is set only on members of a ProxyPool.
                    maxLength: 63
                    type: string
                  ran:
                    description: |-
                      ran is true once the instance has been seen running. If it fails after that, its replacement counts against
                      --max-replacing.
                    type: boolean
                  requestedAt:
                    description: |-
                      requestedAt is when the operator requested the instance. It starts the time window in which the create call may be
                      sent and the instance may still appear.
                    format: date-time
                    pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                    type: string
                required:
                - attempt
                - requestedAt
                type: object
              ip:
                description: ip is the address that clients connect to. For an External
                  proxy it can be a host name.
                maxLength: 253
                type: string
              lastHealthCheckTime:
                description: |-
                  lastHealthCheckTime is the time of the last probe that changed this status. Later probes with the same result do not
                  update it.
                format: date-time
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,9})?Z$
                type: string
              latch:
                description: |-
                  latch records a failed creation. It delays the next attempt until nextRetryTime, or until the spec or the
                  configuration changes.
                properties:
                  attempts:
                    description: attempts is the number of consecutive failures.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  nextRetryTime:
                    description: nextRetryTime is when the operator retries if nothing
                      changes.
                    format: date-time
                    pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                    type: string
                  reason:
                    description: reason is the reason of the Provisioned condition
                      at the time of the failure.
                    maxLength: 64
                    type: string
                  revision:
                    description: revision identifies the provider configuration and
                      the credentials that the failed attempt used.
                    maxLength: 64
                    type: string
                  specMark:
                    description: specMark is the hash of the spec that failed.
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
              observedCountry:
                description: |-
                  observedCountry is the two-letter code, in lower case, of the country that the probe's page names if spec.healthCheck.observeExit
                  is set. It is empty while the country or the exit keeps changing.
                maxLength: 2
                type: string
              observedGeneration:
                description: observedGeneration is the generation of the spec that
                  this status describes.
                format: int64
                minimum: 0
                type: integer
              phase:
                description: phase is a human-readable summary of the conditions.
                  Programs should use the Ready condition.
                maxLength: 64
                type: string
              port:
                description: port is the port that clients connect to.
                format: int32
                maximum: 65535
                minimum: 0
                type: integer
              previousProbeFailure:
                description: previousProbeFailure is why the previous instance failed
                  its probes. It is removed when the next one has a health check result.
                maxLength: 1024
                type: string
              providerID:
                description: providerID is the full ID of the instance at the backend.
                  The operator writes it before it creates the instance.
                maxLength: 1024
                type: string
              recoveringSince:
                description: |-
                  recoveringSince is when the replacement of a dead instance began. While it is set, the Proxy occupies one of the
                  --max-replacing recovery slots of its provider and namespace. It is cleared when the new instance runs or the replacement fails.
                format: date-time
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                type: string
              recreations:
                description: |-
                  recreations counts consecutive instances that failed soon after creation. It determines the backoff before the next
                  one.
                properties:
                  count:
                    description: count is the number of consecutive instances that
                      failed soon after creation.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  lastTime:
                    description: lastTime is when the operator detected the most recent
                      failure.
                    format: date-time
                    pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                    type: string
                required:
                - count
                - lastTime
                type: object
              replaced:
                description: replaced is the last value of the crawl.example.com/replace
                  annotation that the operator acted on.
                maxLength: 1024
                type: string
              replacingSince:
                description: |-
                  replacingSince is when the replacement of a running instance began. While it is set, the Proxy occupies one of the
                  --max-replacing rollout slots of its provider and namespace. It is cleared when the new instance is healthy.
                format: date-time
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{6}Z$
                type: string
              scheme:
                description: scheme is the protocol that clients use at ip and port.
                  It is empty for http.
                maxLength: 16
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

---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: budgets.crawl.example.com
spec:
  group: crawl.example.com
  names:
    categories:
    - egress
    kind: Budget
    listKind: BudgetList
    plural: budgets
    singular: budget
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.period
      name: Period
      type: string
    - jsonPath: .spec.maxCost
      name: Max-Cost
      type: string
    - jsonPath: .status.spentCost
      name: Cost
      type: string
    - jsonPath: .spec.maxBytes
      name: Max-Bytes
      type: string
    - jsonPath: .status.spentBytes
      name: Bytes
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Exhausted")].reason
      name: Status
      type: string
    - jsonPath: .status.conditions[?(@.type=="Effective")].reason
      name: Effect
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          Budget limits the traffic through some proxies of its namespace in each day or month. Once it is spent, gateways close the connections
          that it covers and open no new ones. Direct leases cannot be metered, so they never get a proxy that a Budget covers.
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
            description: spec says which traffic is limited, and to how much.
            properties:
              maxBytes:
                description: maxBytes limits the bytes to and from the proxies, such
                  as 50G or 512Mi.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: must be a size such as 50G, 1.5T or 512Mi, with one of
                    the suffixes k, M, G, T, Ki, Mi, Gi and Ti, or a number of bytes
                    in quotes
                  rule: self.matches('^([0-9]{1,18}|[0-9]{1,6}([.][0-9]{1,3})?(k|M|G|T|Ki|Mi|Gi|Ti))$')
              maxCost:
                description: |-
                  maxCost limits the cost of the traffic, by each proxy's price.perGB and price.perRequest. Hourly prices do not count, because they go
                  on without traffic.
                maxLength: 32
                type: string
                x-kubernetes-validations:
                - message: must be a decimal number in quotes without sign or currency,
                    such as "4" or "0.006", with at most nine digits on each side
                    of the point
                  rule: self.matches('^[0-9]{1,9}([.][0-9]{1,9})?$')
              period:
                description: period is Day or Month. The Budget refills at the beginning
                  of each, in UTC.
                enum:
                - Day
                - Month
                type: string
              principals:
                description: |-
                  principals limits the Budget to the traffic of these principals together. If it is empty, all traffic counts, and so do probes.
                  The names are not compared with the token file.
                items:
                  maxLength: 63
                  minLength: 1
                  pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                  type: string
                maxItems: 64
                type: array
                x-kubernetes-list-type: set
              selector:
                additionalProperties:
                  description: AttributeValue follows the syntax of a Kubernetes label
                    value.
                  maxLength: 63
                  pattern: ^(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?$
                  type: string
                description: |-
                  selector holds attributes that a proxy must all have, such as source: acme. If it is empty, the Budget covers every proxy of the
                  namespace.
                maxProperties: 32
                type: object
                x-kubernetes-validations:
                - message: keys must have the form [prefix/]name, the name at most
                    63 letters, digits, '-', '_' and '.'
                  rule: self.all(k, !format.qualifiedName().validate(k).hasValue())
            required:
            - period
            type: object
            x-kubernetes-validations:
            - message: exactly one of maxCost and maxBytes must be set
              rule: has(self.maxCost) != has(self.maxBytes)
          status:
            default:
              observedGeneration: 0
            description: status says how much has been spent.
            properties:
              conditions:
                description: conditions are Exhausted, Effective and Durable. Reconciling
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
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                description: observedGeneration is the generation that the status
                  describes.
                format: int64
                type: integer
              periodStart:
                description: periodStart is when the current period began.
                format: date-time
                type: string
              spentBytes:
                description: spentBytes counts the bytes to and from the proxies.
                format: int64
                type: integer
              spentCost:
                description: spentCost is the cost of the traffic, as a decimal number.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}

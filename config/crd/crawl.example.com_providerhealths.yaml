---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: providerhealths.crawl.example.com
spec:
  group: crawl.example.com
  names:
    categories:
    - egress
    kind: ProviderHealth
    listKind: ProviderHealthList
    plural: providerhealths
    shortNames:
    - eph
    singular: providerhealth
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - description: Whether the provider's current configuration is active
      jsonPath: .status.conditions[?(@.type=="ConfigurationAccepted")].status
      name: Accepted
      type: string
    - description: Ready backends out of all backends
      jsonPath: .status.summary
      name: Targets
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.type
      name: Type
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - description: Age of the reported check; an unchanged result is refreshed every
        --provider-health-report-interval
      jsonPath: .status.checkedTime
      name: Checked
      priority: 1
      type: date
    - description: Why the provider's current configuration is not active
      jsonPath: .status.conditions[?(@.type=="ConfigurationAccepted")].message
      name: Configuration
      priority: 1
      type: string
    - description: The backend that has been failing for longest
      jsonPath: .status.worstTarget
      name: Worst
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          ProviderHealth reports the health of one provider's backends and is named after the provider. The operator creates,
          updates and deletes these objects.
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
          status:
            description: status is the result of the latest health check.
            properties:
              checkedTime:
                description: checkedTime is when the reported check finished.
                format: date-time
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,9})?Z$
                type: string
              conditions:
                description: conditions are Ready (every backend is ready) and ConfigurationAccepted
                  (the provider's current configuration is active).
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
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
                x-kubernetes-validations:
                - message: lastTransitionTime must be a time in the form 2006-01-02T15:04:05Z
                  rule: self.all(c, c.lastTransitionTime >= timestamp('0001-01-01T00:00:00Z'))
              maxInstances:
                description: maxInstances is the provider's limit on instances. It
                  is absent if there is none.
                format: int32
                maximum: 1000000
                minimum: 0
                type: integer
              revision:
                description: revision identifies the provider configuration that was
                  checked.
                maxLength: 64
                type: string
              summary:
                description: summary shows the ready and total backends, such as "30/50".
                maxLength: 32
                type: string
              targets:
                description: |-
                  targets lists the provider's backends, sorted by name. If there are more than 512, failing backends are kept first and
                  targetsOmitted counts the rest. Details are limited to 512 KiB in total; those of ready backends are dropped first.
                items:
                  description: 'ProviderTarget is a backend that can fail independently:
                    an API server, a project or a host.'
                  properties:
                    details:
                      additionalProperties:
                        description: ProviderDetail is one diagnostic value of a backend.
                        maxLength: 256
                        type: string
                      description: details holds diagnostic information, such as versions
                        and remaining quota.
                      maxProperties: 32
                      type: object
                    lastTransitionTime:
                      description: lastTransitionTime is when ready last changed.
                      format: date-time
                      pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}([.][0-9]{1,9})?Z$
                      type: string
                    latencyMillis:
                      description: latencyMillis is the backend's response time in
                        milliseconds.
                      format: int64
                      minimum: 0
                      type: integer
                    message:
                      description: message explains the reason. It may be empty.
                      maxLength: 512
                      type: string
                    ready:
                      description: ready is true if the operator can create and manage
                        instances on this backend.
                      type: boolean
                    reason:
                      description: reason is Reachable when the backend is ready,
                        and otherwise names the failure.
                      maxLength: 64
                      minLength: 1
                      type: string
                    target:
                      description: target is the backend's name, unique within the
                        provider.
                      maxLength: 253
                      minLength: 1
                      type: string
                  required:
                  - lastTransitionTime
                  - ready
                  - reason
                  - target
                  type: object
                maxItems: 512
                type: array
                x-kubernetes-list-map-keys:
                - target
                x-kubernetes-list-type: map
              targetsOmitted:
                description: targetsOmitted is the number of backends left out of
                  targets because the list is full.
                format: int32
                minimum: 0
                type: integer
              targetsReady:
                description: targetsReady is the number of backends that are ready.
                format: int32
                minimum: 0
                type: integer
              targetsTotal:
                description: targetsTotal is the number of backends.
                format: int32
                minimum: 0
                type: integer
              type:
                description: type is the provider's type.
                maxLength: 63
                type: string
              worstTarget:
                description: worstTarget is the backend that has been failing for
                  longest. It is empty when all are ready.
                maxLength: 253
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}

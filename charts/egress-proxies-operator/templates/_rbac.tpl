{{- /* A document of the generated roles under the names of this release. Takes (list . kind file name). */ -}}
{{- define "operator.role" -}}
{{- $top := index . 0 -}}
{{- range $doc := $top.Files.Get (index . 2) | splitList "\n---\n" -}}
{{- $role := $doc | trimPrefix "---\n" | fromYaml -}}
{{- if eq $role.kind (index $ 1) -}}
{{- $_ := set $role.metadata "name" (index $ 3) -}}
{{- $_ := set $role.metadata "labels" (include "operator.labels" $top | fromYaml) -}}
{{- if eq $role.kind "Role" -}}
{{- $_ := set $role.metadata "namespace" $top.Release.Namespace -}}
{{- /* The election lease has the name of the release. */ -}}
{{- range $role.rules -}}
{{- if .resourceNames -}}
{{- $_ := set . "resourceNames" (list (include "operator.fullname" $top)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{ toYaml $role }}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "operator.subjects" -}}
subjects:
- kind: ServiceAccount
  name: {{ include "operator.serviceAccount" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
{{- end -}}

{{- /* "true" or empty. A null means the default, which Helm does not restore. */ -}}
{{- define "rbac.create" -}}
{{- if ne (toString (.Values.rbac).create) "false" }}true{{ end -}}
{{- end -}}

{{- /*
The rules of the generated ClusterRole, reduced to some of their resources. Takes (list . resources keep). If keep is true, only the
listed resources and their subresources remain. If it is false, all others remain.
*/ -}}
{{- define "rbac.rules" -}}
{{- $top := index . 0 -}}
{{- $listed := index . 1 -}}
{{- $keep := index . 2 -}}
{{- $generated := include "operator.role" (list $top "ClusterRole" "files/role.yaml" "") | fromYaml -}}
{{- $rules := list -}}
{{- range $rule := $generated.rules -}}
{{- $resources := list -}}
{{- range $rule.resources -}}
{{- if eq (has (splitList "/" . | first) $listed) $keep -}}
{{- $resources = append $resources . -}}
{{- end -}}
{{- end -}}
{{- if $resources -}}
{{- $rules = append $rules (set $rule "resources" $resources) -}}
{{- end -}}
{{- end -}}
{{ toYaml $rules }}
{{- end -}}

{{- /* A Role and its binding to the operator's account. Takes (list . name namespace rules). */ -}}
{{- define "rbac.boundRole" -}}
{{- $top := index . 0 -}}
{{- $metadata := dict "name" (index . 1) "namespace" (index . 2) "labels" (include "operator.labels" $top | fromYaml) -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- toYaml $metadata | nindent 2 }}
rules:
{{ index . 3 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- toYaml $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $metadata.name | quote }}
{{ include "operator.subjects" $top }}
{{- end -}}

{{- /*
The roles that replace the generated ClusterRole if rbac.namespaced is set. A resource that is not named here goes into the Role, so
a new rule in the generated file never widens the permissions at cluster scope.
*/ -}}
{{- define "rbac.namespacedRoles" -}}
{{- $fullname := include "operator.fullname" . -}}
{{- $always := list "namespaces" "providerhealths" -}}
{{- $clusterScoped := concat $always (list "tokenreviews" "subjectaccessreviews") -}}
{{- $granted := get .Values.flags "metrics-secure" | ternary $clusterScoped $always -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $fullname | quote }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
rules:
{{ include "rbac.rules" (list . $granted true) }}
---
{{ include "rbac.boundRole" (list . (printf "%s-watched" $fullname) .Values.flags.namespace (include "rbac.rules" (list . $clusterScoped false))) }}
---
# A ProviderHealth has no namespace, so Kubernetes keeps the Events about it in the namespace default.
{{ include "rbac.boundRole" (list . (printf "%s-events" $fullname) "default" (include "rbac.rules" (list . (list "events") true))) }}
{{- end -}}

{{- define "rbac.checks" -}}
{{- range list "aggregateToView" "aggregateToEdit" -}}
{{- if and (get (default dict $.Values.rbac) .) (not (include "rbac.create" $)) -}}
{{- fail (printf "rbac.%s: rbac.create is off, so the chart creates no role; enable it or remove this value" .) -}}
{{- end -}}
{{- end -}}
{{- if (.Values.rbac).namespaced -}}
{{- include "rbac.checkFlags" . -}}
{{- if include "rbac.create" . -}}
{{- if .Values.providers.kubernetes.enabled -}}
{{- include "rbac.checkPodNamespaces" . -}}
{{- end -}}
{{- include "rbac.checkNamespaceExists" . -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /*
rbac.namespaced changes no flag of the operator. Two flags have defaults that do not suit one namespace, and each of their values has
a price, so the user must choose.
*/ -}}
{{- define "rbac.checkFlags" -}}
{{- $flags := default dict .Values.flags -}}
{{- if not $flags.namespace -}}
{{- fail "flags.namespace: rbac.namespaced grants permissions in one namespace; set this value to the namespace of your Proxies" -}}
{{- end -}}
{{- if not (regexMatch "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$" $flags.namespace) -}}
{{- fail (printf "flags.namespace: %q is not a valid namespace name" $flags.namespace) -}}
{{- end -}}
{{- if not (hasKey $flags "metrics-secure") -}}
{{- fail "flags.metrics-secure: rbac.namespaced needs this value; set it to true to let the operator create TokenReviews and SubjectAccessReviews at cluster scope, or to false to serve metrics without authentication" -}}
{{- end -}}
{{- if not (hasKey $flags "gc-allow-namespaced") -}}
{{- fail "flags.gc-allow-namespaced: rbac.namespaced needs this value; set it to true to delete the orphaned instances of the watched namespace, or to false to leave them running" -}}
{{- end -}}
{{- end -}}

{{- /* A kubernetes provider lists Pods and Secrets in every namespace that it may use, whatever namespace the operator watches. */ -}}
{{- define "rbac.checkPodNamespaces" -}}
{{- $granted := .Values.providers.kubernetes.namespaces -}}
{{- if not $granted -}}
{{- fail "providers.kubernetes.namespaces: an empty list grants access to the Secrets of all namespaces, which rbac.namespaced rules out; list the namespaces of the proxy Pods" -}}
{{- end -}}
{{- range $i, $entry := .Values.providers.entries -}}
{{- if and (eq $entry.type "kubernetes") (hasKey $entry "kubernetes") (not $entry.kubernetes.kubeconfig) -}}
{{- $used := $entry.kubernetes.namespaces -}}
{{- with $entry.kubernetes.namespace -}}
{{- $used = list . -}}
{{- end -}}
{{- if not (and $used (kindIs "slice" $used)) -}}
{{- fail (printf "providers.entries[%d] (%s) would list Pods in all namespaces, which rbac.namespaced rules out: set kubernetes.namespace, or a list in kubernetes.namespaces" $i $entry.name) -}}
{{- end -}}
{{- range $used -}}
{{- if not (has . $granted) -}}
{{- fail (printf "providers.entries[%d] (%s) creates Pods in the namespace %v: add it to providers.kubernetes.namespaces" $i $entry.name .) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /*
Helm would narrow the ClusterRole first and then fail to create the Role, which leaves a running operator without permissions.
Without a cluster, as in helm template, lookup finds no kube-system either.
*/ -}}
{{- define "rbac.checkNamespaceExists" -}}
{{- $watched := .Values.flags.namespace -}}
{{- $pods := .Values.providers.kubernetes -}}
{{- $created := or (eq $watched .Release.Namespace) (and $pods.createNamespaces (has $watched $pods.namespaces)) -}}
{{- if and (not $created) (lookup "v1" "Namespace" "" "kube-system") (not (lookup "v1" "Namespace" "" $watched)) -}}
{{- fail (printf "flags.namespace: the namespace %s does not exist, and rbac.namespaced needs a Role in it; create it first" $watched) -}}
{{- end -}}
{{- end -}}

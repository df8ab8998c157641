{{- define "multiraft.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* The fields of a pod's spec that may be empty. Takes the root, and the values for this pod. */}}
{{- define "multiraft.optionalPodFields" }}
{{- with (first .).Values.image.pullSecrets }}
      imagePullSecrets:
  {{- range . }}
        - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $name, $value := pick (last .) "nodeSelector" "tolerations" "priorityClassName" }}
  {{- if $value }}
      {{ $name }}: {{ toJson $value }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Continues the securityContext of a pod. */}}
{{- define "multiraft.podSecurity" }}
        runAsNonRoot: true
        {{- if not .Values.platformAssignsUser }}
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        {{- end }}
        seccompProfile: {type: RuntimeDefault}
{{- end }}

{{/* Keeps an object whose values are missing in a `helm rollback`, or in a sync of Argo CD or Flux. */}}
{{- define "multiraft.keep" }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
{{- end }}

{{/*
A scalar as the string that was typed. Takes its path, for the error, and its value. YAML has
rounded a large number, and has dropped the zeros after a fraction, before the chart sees them.
*/}}
{{- define "multiraft.text" }}
{{- $value := last . }}
{{- $isRounded := and (kindIs "float64" $value) (not (regexMatch `^-?[0-9]{1,15}$` (toJson $value))) }}
{{- if or $isRounded (kindIs "bool" $value) }}
  {{- fail (printf "%s: YAML has read this value as %s, which may not be what you typed; put it in quotes, or use --set-string" (first .) (toJson $value)) }}
{{- end }}
{{- /* `quote` alone would write 1000000 from a values file as 1e+06. */}}
{{- kindIs "string" $value | ternary $value (toJson $value) | quote }}
{{- end }}

{{/* The same for a flag of the server. YAML reads on, off, yes and no as Booleans. */}}
{{- define "multiraft.setting" }}
{{- $name := first . }}
{{- $value := last . }}
{{- if kindIs "bool" $value }}
  {{- if has $name (splitList " " "bootstrap console force_new_cluster force_new_registry hibernate insecure leases merge redirect repair_groups replace_lost_disk") }}
    {{- $value = toString $value }}
  {{- else if or (eq $name "placement") (and (eq $name "gossip") (not $value)) }}
    {{- $value = ternary "on" "off" $value }}
  {{- else if eq $name "restore_users" }}
    {{- $value = ternary "yes" "no" $value }}
  {{- end }}
{{- end }}
{{- include "multiraft.text" (list (print "settings." $name) $value) }}
{{- end }}

{{/* The generation of the StatefulSet in which the operator has confirmed fewer replicas, if any. */}}
{{- define "multiraft.scaleDownGeneration" }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace "multiraft" }}
{{- if and $set .Values.scaleDownFrom (ne (int .Values.replicas) (int $set.spec.replicas)) (lt (int .Values.replicas) (int .Values.scaleDownFrom)) }}
  {{- int64 $set.metadata.generation }}
{{- else if .Values.scaleDownGeneration }}
  {{- int64 .Values.scaleDownGeneration }}
{{- end }}
{{- end }}

{{/* The bytes of a size such as 20Gi, or 0 if it has another form. */}}
{{- define "multiraft.bytes" -}}
{{- $units := dict "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "M" 1e6 "G" 1e9 "T" 1e12 }}
{{- if regexMatch `^[1-9][0-9]{0,5}[MGT]i?$` . }}
  {{- mul (regexFind `[0-9]+` .) (get $units (regexFind `[MGT]i?` .)) }}
{{- else }}0{{ end }}
{{- end }}

{{- if .Values.monitoring.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: multiraft
  {{- include "multiraft.keep" . }}
  labels: {{ toJson (.Values.monitoring.labels | default dict) }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: multiraft}
  podMetricsEndpoints:
    - port: api
      path: /metrics
      scheme: https
      interval: {{ .Values.monitoring.interval }}
      tlsConfig:
        # Prometheus connects to the address of a pod, which the certificate does not name.
        serverName: multiraft.{{ .Release.Namespace }}.svc
        ca:
          secret: {name: multiraft-security, key: ca.crt}
      authorization:
        credentials: {name: {{ quote .Values.monitoring.secret }}, key: token}
      relabelings:
        # The alerts expect this name.
        - {action: replace, targetLabel: job, replacement: multiraft}
        # Unlike its address, the name of a pod stays the same when the pod is replaced.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
---
{{- /*
The file is a link to packaging/prometheus. One Prometheus may watch several clusters, so each
selector is limited to this namespace. Otherwise each cluster would report the problems of all, and
a running cluster would hide that another one has no metrics.
*/}}
{{- $groups := (.Files.Get "multiraft.rules.yml" | fromYaml).groups | required "the chart lacks multiraft.rules.yml; copy it with `cp -rL`, or use `helm package`" }}
{{- /* The nodes know of a backup only after its agent has started, but the chart knows before. */}}
{{- if .Values.backup.location }}
  {{- $groups = append $groups (dict "name" "multiraft-chart" "rules" (list (dict
      "alert" "MultiraftBackupNotStarted"
      "expr" `absent(multiraft_backup_max_age_seconds) and on () (up{job="multiraft"} == 1)`
      "for" "15m"
      "labels" (dict "severity" "warning")
      "annotations" (dict
        "summary" "The continuous backup has not started"
        "description" "Check the pods and the Secrets of the Deployment multiraft-backup")))) }}
{{- end }}
{{- /*
Prometheus has no target for a pod without an address, but the chart knows which pods must exist.
The labels stay the same when the target disappears, so that the alert does not begin again.
*/}}
{{- $isDown := `max by (job, instance, pod) (up{job="multiraft"}) == 0` }}
{{- range include "multiraft.pods" . | splitList "," }}
  {{- $isDown = printf `%s or absent(up{job="multiraft",instance=%q,pod=%q})` $isDown . . }}
{{- end }}
{{- $selector := `\b(multiraft_\w+|process_\w+|up)\b(?:\{([^}]*)\})?` }}
{{- $limited := printf `${1}{namespace=%q,${2}}` .Release.Namespace }}
{{- $disabled := .Values.monitoring.disabledAlerts | default list }}
{{- $unknown := $disabled }}
{{- range $group := $groups }}
  {{- $rules := list }}
  {{- range .rules }}
    {{- $unknown = without $unknown .alert }}
    {{- if eq .alert "MultiraftNodeDown" }}
      {{- $_ := set . "expr" $isDown }}
    {{- end }}
    {{- /* MultiraftNodeMissing would repeat that alert. */}}
    {{- if not (has .alert (append $disabled "MultiraftNodeMissing")) }}
      {{- $_ := set . "expr" (regexReplaceAll $selector .expr $limited | replace ",}" "}") }}
      {{- $_ := set . "labels" (merge (dict "namespace" $.Release.Namespace) (.labels | default dict)) }}
      {{- $rules = append $rules . }}
    {{- end }}
  {{- end }}
  {{- $_ := set $group "rules" $rules }}
{{- end }}
{{- if $unknown }}
  {{- fail (printf "monitoring.disabledAlerts: there is no alert %s; multiraft.rules.yml has their names" (first $unknown)) }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: multiraft
  {{- include "multiraft.keep" . }}
  labels: {{ toJson (.Values.monitoring.labels | default dict) }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}

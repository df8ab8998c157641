{{/*
The names at which clients reach the nodes, with commas. The certificates and -allowed_hosts both
come from this list. Takes the root, and the names of the pods, which may be the wildcard.
*/}}
{{- define "multiraft.names" }}
{{- $values := (first .).Values }}
{{- $suffixes := list ".$(NAMESPACE)" ".$(NAMESPACE).svc" (print ".$(NAMESPACE).svc." ($values.clusterDomain | default "cluster.local")) }}
{{- $names := list }}
{{- range $service := list "multiraft" "multiraft-nodes" }}
  {{- range prepend $suffixes "" }}
    {{- $names = append $names (print $service .) }}
  {{- end }}
{{- end }}
{{- /* OpenSSL accepts no wildcard before a single label, so a pod's name needs its namespace. */}}
{{- range $pod := last . }}
  {{- range $suffixes }}
    {{- $names = append $names (print $pod ".multiraft-nodes" .) }}
  {{- end }}
{{- end }}
{{- $proxies := get ($values.settings | default dict) "allowed_hosts" | toString | nospace | splitList "," }}
{{- range concat ($values.security.hosts | default list) $proxies }}
  {{- $names = append $names (trimSuffix "." .) }}
{{- end }}
{{- $names | compact | uniq | join "," }}
{{- end }}

{{- define "multiraft.certificateNames" }}
{{- include "multiraft.names" (list . (list "*")) }}
{{- end }}

{{/* The flag takes neither wildcards nor IPv6 addresses. A node accepts all addresses anyway. */}}
{{- define "multiraft.allowedHosts" }}
{{- $names := list }}
{{- range include "multiraft.names" (list . (include "multiraft.pods" . | splitList ",")) | splitList "," }}
  {{- if not (regexMatch `[*:]` .) }}
    {{- $names = append $names . }}
  {{- end }}
{{- end }}
{{- join "," $names }}
{{- end }}

{{/* The names of the pods of the nodes, with commas. */}}
{{- define "multiraft.pods" }}
{{- range until (int .Values.replicas) }}{{ if . }},{{ end }}multiraft-{{ . }}{{ end }}
{{- end }}

{{/* For the Jobs. The Service has no endpoints while no node is ready, as during a restore. */}}
{{- define "multiraft.podEndpoints" }}
{{- range until (min (int .Values.replicas) 9 | int) }}
  {{- if . }},{{ end }}multiraft-{{ . }}.multiraft-nodes.{{ $.Release.Namespace }}.svc:9090
{{- end }}
{{- end }}

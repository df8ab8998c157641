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

{{/* A scalar as a string. `quote` alone would write 1000000 from a values file as 1e+06. */}}
{{- define "multiraft.text" -}}
{{ kindIs "string" . | ternary . (toJson .) | quote }}
{{- end }}

{{/* The bytes of a size such as 20Gi, or 0 if it has another form. */}}
{{- define "multiraft.bytes" -}}
{{- $units := dict "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "M" 1e6 "G" 1e9 "T" 1e12 }}
{{- if regexMatch `^[1-9][0-9]{0,5}[MGT]i?$` . }}
  {{- mul (regexFind `[0-9]+` .) (get $units (regexFind `[MGT]i?` .)) }}
{{- else }}0{{ end }}
{{- end }}

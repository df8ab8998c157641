{{/*
The pod of a Job that runs `multiraftctl backup COMMAND`. Takes a dictionary with the `root`, the
`command`, its `args`, and `isAdmin`, without which the pod has the token of the backup agents.
*/}}
{{- define "multiraft.backupJobPod" }}
{{- $backup := .root.Values.backup }}
    metadata:
      labels: {app.kubernetes.io/name: multiraft-{{ .command }}}
    spec:
      {{- include "multiraft.backupPodFields" .root }}
      restartPolicy: Never
      containers:
        - name: {{ .command }}
          image: {{ include "multiraft.image" .root | quote }}
          command: [multiraftctl, backup, {{ .command }}]
          args:
            - {{ first .args | quote }}
            {{- include "multiraft.locationArgs" $backup }}
            {{- /* Kubernetes would replace $$ and $(NAME), which a key may contain. */}}
            {{- range rest .args }}
            - {{ replace "$" "$$" . | toJson }}
            {{- end }}
          env:
            - {name: MULTIRAFTCTL_ENDPOINTS, value: {{ include "multiraft.podEndpoints" .root | quote }}}
            - {name: MULTIRAFTCTL_CACERT, value: /etc/multiraft/ca/ca.crt}
            - {name: MULTIRAFTCTL_TOKEN_FILE, value: /etc/multiraft/{{ ternary "admin" "backup" .isAdmin }}/token}
            {{- include "multiraft.backupContainerFields" $backup }}
            {{- if .isAdmin }}
            - {name: admin, mountPath: /etc/multiraft/admin, readOnly: true}
            {{- end }}
      volumes:
        {{- include "multiraft.backupVolumes" $backup }}
        {{- if .isAdmin }}
        # The pod sees only the token, and not the CA keys.
        - name: admin
          secret:
            secretName: {{ (.root.Values.restore).adminSecret | default "multiraft-security-admin" | quote }}
            items: [{key: admin.token, path: token}]
            defaultMode: 0440
        {{- end }}
{{- end }}

{{- /*
These Jobs are for `kubectl create`. They have no name, so that no tool can apply them again with
the other objects. A second rollback would undo all writes since the first one.
*/}}
{{- $once := dict }}
{{- if (.Values.restore).location }}
  {{- $restore := .Values.restore }}
  {{- /* With --continue, a new pod resumes the restore, and changes nothing if it has finished. */}}
  {{- $args := list $restore.location "--continue" "--yes" (eq (toString $restore.users) "add" | ternary "--add-users" "--no-users") }}
  {{- with $restore.at }}
    {{- $args = append $args (print "--at=" .) }}
  {{- end }}
  {{- $_ := set $once "restore" (concat $args ($restore.extraArgs | default list)) }}
{{- end }}
{{- if (.Values.rollback).location }}
  {{- $rollback := .Values.rollback }}
  {{- $args := list $rollback.location (ternary "--yes" "--dry-run" (not (not $rollback.confirm))) }}
  {{- range $name, $value := pick $rollback "at" "prefix" }}
    {{- if $value }}
      {{- $args = append $args (printf "--%s=%s" $name $value) }}
    {{- end }}
  {{- end }}
  {{- $_ := set $once "rollback" (concat $args ($rollback.extraArgs | default list)) }}
{{- end }}
{{- if (.Values.verify).location }}
  {{- $_ := set $once "verify" (prepend (.Values.verify.extraArgs | default list) .Values.verify.location) }}
{{- end }}
{{- range $command, $args := $once }}
---
apiVersion: batch/v1
kind: Job
metadata:
  generateName: multiraft-{{ $command }}-
  labels: {app.kubernetes.io/name: multiraft-{{ $command }}}
spec:
  {{- if eq $command "restore" }}
  backoffLimit: 10
  podFailurePolicy:
    rules:
      # These are refusals, which another attempt would get too.
      - action: FailJob
        onExitCodes: {operator: In, values: [2, 3, 4, 7]}
  {{- else }}
  # Only the operator can tell whether the command should run again.
  backoffLimit: 0
  {{- end }}
  ttlSecondsAfterFinished: 604800
  template:
    {{- include "multiraft.backupJobPod" (dict "root" $ "command" $command "isAdmin" (ne $command "verify") "args" $args) }}
{{- end }}

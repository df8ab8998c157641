{{- define "multiraft.restorePod" }}
{{- $backup := .Values.backup }}
{{- $restore := .Values.restore }}
{{- /* The Service has no endpoints while a restore runs, because the nodes are not ready. */}}
{{- $endpoints := list }}
{{- range until (min (int .Values.replicas) 9 | int) }}
  {{- $endpoints = append $endpoints (printf "multiraft-%d.multiraft-nodes.%s.svc:9090" . $.Release.Namespace) }}
{{- end }}
    metadata:
      labels: {app.kubernetes.io/name: multiraft-restore}
    spec:
      {{- include "multiraft.backupPodFields" . }}
      restartPolicy: Never
      containers:
        - name: restore
          image: {{ include "multiraft.image" . | quote }}
          command: [multiraftctl, backup, restore]
          args:
            - {{ quote $restore.location }}
            # A new pod resumes the restore, and changes nothing if it has finished.
            - --continue
            - --yes
            - {{ eq (toString $restore.users) "add" | ternary "--add-users" "--no-users" }}
            {{- with $restore.at }}
            - {{ printf "--at=%s" . | quote }}
            {{- end }}
            {{- include "multiraft.locationArgs" $backup }}
            {{- range $restore.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: MULTIRAFTCTL_ENDPOINTS, value: {{ join "," $endpoints | quote }}}
            - {name: MULTIRAFTCTL_CACERT, value: /etc/multiraft/ca/ca.crt}
            - {name: MULTIRAFTCTL_TOKEN_FILE, value: /etc/multiraft/admin/token}
            {{- include "multiraft.backupContainerFields" $backup }}
            - {name: admin, mountPath: /etc/multiraft/admin, readOnly: true}
      volumes:
        {{- include "multiraft.backupVolumes" $backup }}
        # The pod sees only the token, and not the CA keys.
        - name: admin
          secret:
            secretName: {{ quote $restore.adminSecret }}
            items: [{key: admin.token, path: token}]
            defaultMode: 0440
{{- end }}

{{- if (.Values.restore).location }}
# Restores a backup into a new cluster. It fails if the cluster is in use.
apiVersion: batch/v1
kind: Job
metadata:
  # The pod of a Job cannot be changed, so another pod gets another name.
  name: multiraft-restore-{{ include "multiraft.restorePod" . | fromYaml | toJson | sha256sum | trunc 8 }}
  labels: {app.kubernetes.io/name: multiraft-restore}
spec:
  backoffLimit: 10
  podFailurePolicy:
    rules:
      # These are refusals, which another attempt would get too.
      - action: FailJob
        onExitCodes: {operator: In, values: [2, 3, 4, 7]}
  template:
    {{- include "multiraft.restorePod" . }}
{{- end }}

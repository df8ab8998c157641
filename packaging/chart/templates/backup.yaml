{{- $backup := .Values.backup }}
{{- if $backup.location }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: multiraft-backup
spec:
  # One agent is active. The other one stands by, and takes over if the first stops reporting.
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: multiraft-backup}
  template:
    metadata:
      labels: {app.kubernetes.io/name: multiraft-backup}
    spec:
      {{- include "multiraft.backupPodFields" . }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: multiraft-backup}
      containers:
        - name: follower
          image: {{ $backup.imageTag | empty | ternary (include "multiraft.image" .) (printf "%s:%s" .Values.image.repository $backup.imageTag) | quote }}
          command: [multiraftctl, backup, follow]
          args:
            - {{ quote $backup.location }}
            - --every={{ $backup.every }}
            - --base-every={{ $backup.baseEvery }}
            {{- with $backup.keep }}
            - --keep={{ . }}
            {{- end }}
            {{- include "multiraft.locationArgs" $backup }}
            {{- range $backup.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: MULTIRAFTCTL_ENDPOINTS, value: "multiraft:9090"}
            - {name: MULTIRAFTCTL_CACERT, value: /etc/multiraft/ca/ca.crt}
            - {name: MULTIRAFTCTL_TOKEN_FILE, value: /etc/multiraft/backup/token}
            {{- include "multiraft.backupContainerFields" $backup }}
      volumes:
        {{- include "multiraft.backupVolumes" $backup }}
{{- end }}
{{- if or $backup.location (.Values.restore).location }}
---
# It has no permissions in Kubernetes. A role for S3 can trust it.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: multiraft-backup
{{- end }}

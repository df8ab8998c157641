{{- $backup := .Values.backup }}
{{- if $backup.location }}
{{- $tag := $backup.imageTag | default .Values.image.tag | default .Chart.AppVersion }}
{{- $hasReadyFile := not (regexMatch `^v?0\.[0-5]\.` $tag) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: multiraft-backup
  {{- include "multiraft.keep" . }}
spec:
  # One agent is active. The other one stands by, and takes over if the first stops reporting.
  replicas: 2
  # An old agent stops only after a new one has reached the cluster and the bucket, and has stayed.
  minReadySeconds: 30
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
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
          image: {{ printf "%s:%s" .Values.image.repository $tag | quote }}
          command: [multiraftctl, backup, follow]
          args:
            - {{ quote $backup.location }}
            - --every={{ $backup.every }}
            - --base-every={{ $backup.baseEvery }}
            {{- with $backup.keep }}
            - --keep={{ . }}
            {{- end }}
            {{- include "multiraft.locationArgs" $backup }}
            {{- if $hasReadyFile }}
            - --ready-file=/var/tmp/ready
            {{- end }}
            {{- range $backup.extraArgs }}
            - {{ quote . }}
            {{- end }}
          {{- if $hasReadyFile }}
          readinessProbe:
            exec: {command: [test, -e, /var/tmp/ready]}
            periodSeconds: 5
            timeoutSeconds: 5
          {{- end }}
          env:
            - {name: MULTIRAFTCTL_ENDPOINTS, value: "multiraft:9090"}
            - {name: MULTIRAFTCTL_CACERT, value: /etc/multiraft/ca/ca.crt}
            - {name: MULTIRAFTCTL_TOKEN_FILE, value: /etc/multiraft/backup/token}
            {{- include "multiraft.backupContainerFields" $backup }}
      volumes:
        {{- include "multiraft.backupVolumes" $backup }}
{{- end }}
---
# It has no permissions in Kubernetes. A role for S3 can trust it. The Jobs use it too.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: multiraft-backup
  {{- if $backup.location }}
  {{- include "multiraft.keep" . }}
  {{- end }}

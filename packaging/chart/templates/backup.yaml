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
      {{- include "multiraft.optionalPodFields" (list . $backup) }}
      serviceAccountName: multiraft-backup
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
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
            - --key-file=/etc/multiraft/backup/key
            {{- with $backup.s3.endpoint }}
            - {{ printf "--s3-endpoint=%s" . | quote }}
            {{- end }}
            {{- with $backup.s3.region }}
            - {{ printf "--s3-region=%s" . | quote }}
            {{- end }}
            {{- range $backup.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: MULTIRAFTCTL_ENDPOINTS, value: "multiraft:9090"}
            - {name: MULTIRAFTCTL_CACERT, value: /etc/multiraft/ca/ca.crt}
            - {name: MULTIRAFTCTL_TOKEN_FILE, value: /etc/multiraft/backup/token}
            - {name: TMPDIR, value: /var/tmp}
            {{- with $backup.s3.roleArn }}
            - {name: AWS_ROLE_ARN, value: {{ quote . }}}
            - {name: AWS_WEB_IDENTITY_TOKEN_FILE, value: /etc/multiraft/identity/token}
            {{- end }}
            {{- with $backup.s3.stsEndpoint }}
            - {name: AWS_ENDPOINT_URL_STS, value: {{ quote . }}}
            {{- end }}
            {{- range $name, $value := $backup.env }}
            - {name: {{ quote $name }}, value: {{ include "multiraft.text" $value }}}
            {{- end }}
          {{- with $backup.s3.keysSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            {{- toYaml $backup.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: credentials, mountPath: /etc/multiraft/backup, readOnly: true}
            - {name: ca, mountPath: /etc/multiraft/ca, readOnly: true}
            - {name: scratch, mountPath: /var/tmp}
            {{- if $backup.s3.roleArn }}
            - {name: identity, mountPath: /etc/multiraft/identity, readOnly: true}
            {{- end }}
      volumes:
        - name: credentials
          secret: {secretName: {{ quote $backup.secret }}, defaultMode: 0440}
        # The agents see only this file of the nodes' Secret.
        - name: ca
          secret:
            secretName: multiraft-security
            items: [{key: ca.crt, path: ca.crt}]
        - name: scratch
          emptyDir: {}
        {{- if $backup.s3.roleArn }}
        # Because of its audience, Kubernetes itself does not accept this token.
        - name: identity
          projected:
            sources:
              - serviceAccountToken: {path: token, audience: sts.amazonaws.com}
        {{- end }}
---
# It has no permissions in Kubernetes. A role for S3 can trust it.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: multiraft-backup
{{- end }}

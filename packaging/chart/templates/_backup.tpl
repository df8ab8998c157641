{{/* What the backup agents and their Jobs share. This takes the root, and the others `backup`. */}}
{{- define "multiraft.backupPodFields" }}
      {{- include "multiraft.optionalPodFields" (list . .Values.backup) }}
      serviceAccountName: multiraft-backup
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        {{- include "multiraft.podSecurity" . }}
{{- end }}

{{/* The options that open a location. */}}
{{- define "multiraft.locationArgs" }}
            - --key-file=/etc/multiraft/backup/key
            {{- with .s3.endpoint }}
            - {{ printf "--s3-endpoint=%s" . | quote }}
            {{- end }}
            {{- with .s3.region }}
            - {{ printf "--s3-region=%s" . | quote }}
            {{- end }}
{{- end }}

{{/* Continues the list `env`, and ends within the list `volumeMounts`. */}}
{{- define "multiraft.backupContainerFields" }}
            - {name: TMPDIR, value: /var/tmp}
            {{- with .s3.roleArn }}
            - {name: AWS_ROLE_ARN, value: {{ quote . }}}
            - {name: AWS_WEB_IDENTITY_TOKEN_FILE, value: /etc/multiraft/identity/token}
            {{- end }}
            {{- with .s3.stsEndpoint }}
            - {name: AWS_ENDPOINT_URL_STS, value: {{ quote . }}}
            {{- end }}
            {{- range $name, $value := .env }}
            - {name: {{ quote $name }}, value: {{ include "multiraft.text" (list (print "backup.env." $name) $value) }}}
            {{- end }}
          {{- with .s3.keysSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            {{- toYaml .resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: credentials, mountPath: /etc/multiraft/backup, readOnly: true}
            - {name: ca, mountPath: /etc/multiraft/ca, readOnly: true}
            - {name: scratch, mountPath: /var/tmp}
            {{- if .s3.roleArn }}
            - {name: identity, mountPath: /etc/multiraft/identity, readOnly: true}
            {{- end }}
{{- end }}

{{/* The key, the CA, space for temporary files, and the identity for S3. */}}
{{- define "multiraft.backupVolumes" }}
        - name: credentials
          secret: {secretName: {{ quote .secret }}, defaultMode: 0440}
        # The agents see only this file of the nodes' Secret.
        - name: ca
          secret:
            secretName: multiraft-security
            items: [{key: ca.crt, path: ca.crt}]
        - name: scratch
          emptyDir: {}
        {{- if .s3.roleArn }}
        # Because of its audience, Kubernetes itself does not accept this token.
        - name: identity
          projected:
            sources:
              - serviceAccountToken: {path: token, audience: sts.amazonaws.com}
        {{- end }}
{{- end }}

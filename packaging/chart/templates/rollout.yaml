{{- define "multiraft.rolloutPod" }}
    metadata:
      labels: {app.kubernetes.io/name: multiraft-rollout}
    spec:
      {{- include "multiraft.optionalPodFields" (list . (pick .Values "nodeSelector" "tolerations")) }}
      serviceAccountName: multiraft-rollout
      restartPolicy: Never
      enableServiceLinks: false
      securityContext:
        {{- include "multiraft.podSecurity" . }}
      containers:
        - name: rollout
          image: {{ include "multiraft.image" . | quote }}
          command: [bash, /etc/multiraft/script/rollout, --in-pod]
          {{- if .Values.rollout.allowSmallGroups }}
          args: [--allow-small-groups]
          {{- end }}
          env:
            - {name: MULTIRAFTCTL_CACERT, value: /etc/multiraft/ca/ca.crt}
            - {name: MULTIRAFTCTL_TOKEN_FILE, value: /etc/multiraft/monitor/token}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: script, mountPath: /etc/multiraft/script, readOnly: true}
            - {name: ca, mountPath: /etc/multiraft/ca, readOnly: true}
            - {name: monitor, mountPath: /etc/multiraft/monitor, readOnly: true}
            # Bash needs it for here-strings.
            - {name: scratch, mountPath: /tmp}
      volumes:
        - name: script
          configMap: {name: multiraft-rollout}
        - name: ca
          secret:
            secretName: multiraft-security
            items: [{key: ca.crt, path: ca.crt}]
        - name: monitor
          secret: {secretName: {{ quote .Values.monitoring.secret }}, defaultMode: 0440}
        - name: scratch
          emptyDir: {medium: Memory}
{{- end }}

{{- if (.Values.rollout).enabled }}
{{- $pod := include "multiraft.rolloutPod" . }}
{{- $nodes := include (print .Template.BasePath "/nodes.yaml") . }}
{{- /* As a hook, it would have to finish within Helm's timeout, and Argo CD would wait for broken pods first. */}}
# Replaces the outdated pods of the nodes, each as soon as its node can stop safely.
apiVersion: batch/v1
kind: Job
metadata:
  # Each revision gets a new Job. `helm template` has no revisions, so each change does too.
  name: multiraft-rollout-{{ print .Release.Revision $nodes $pod | sha256sum | trunc 8 }}
  labels: {app.kubernetes.io/name: multiraft-rollout}
spec:
  backoffLimit: 10
  template:
    {{- $pod }}
---
# The image of an earlier release, as in a downgrade, has a script that cannot run in a pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: multiraft-rollout
data:
  rollout: |
    {{- .Files.Get "rollout" | required "the chart lacks the script rollout; copy it with `cp -rL`, or use `helm package`" | nindent 4 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: multiraft-rollout
---
{{- $pods := include "multiraft.pods" . | splitList "," | toJson }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: multiraft-rollout
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [multiraft], verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ $pods }}, verbs: [get, delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ $pods }}, verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: multiraft-rollout
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: multiraft-rollout}
subjects:
  - {kind: ServiceAccount, name: multiraft-rollout}
{{- end }}

{{- define "multiraft.securityPod" }}
    spec:
      {{- include "multiraft.optionalPodFields" (list . (pick .Values "nodeSelector" "tolerations")) }}
      serviceAccountName: multiraft-security
      restartPolicy: OnFailure
      enableServiceLinks: false
      securityContext:
        {{- include "multiraft.podSecurity" . }}
      containers:
        - name: create-secret
          image: {{ include "multiraft.image" . | quote }}
          command:
            - /usr/share/multiraft/container/create-secret
            - multiraft-security
            # The names in the certificate of the nodes. Add that of your load balancer.
            - {{ include "multiraft.certificateNames" . }}
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # Each of this many pods gets a key of its own.
            - name: NODE_KEYS
              value: "{{ max 64 .Values.replicas }}"
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: scratch, mountPath: /tmp}
      volumes:
        - name: scratch
          emptyDir: {medium: Memory}
{{- end }}

{{- /* As a post-install hook, the Job would never start with `--wait`, because the pods need it. */}}
# Creates the Secrets of the nodes unless they exist; the pods wait for them. The CA keys and the
# admin's token go into the Secret multiraft-security-admin, which no node mounts.
apiVersion: batch/v1
kind: Job
metadata:
  # The pod of a Job cannot be changed, so another pod gets another name.
  name: multiraft-security-{{ include "multiraft.securityPod" . | fromYaml | toJson | sha256sum | trunc 8 }}
spec:
  {{- with .Values.security.jobTtlSeconds }}
  ttlSecondsAfterFinished: {{ int . }}
  {{- end }}
  template:
    {{- include "multiraft.securityPod" . }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: multiraft-security
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: multiraft-security
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: multiraft-security
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: multiraft-security}
subjects:
  - {kind: ServiceAccount, name: multiraft-security}

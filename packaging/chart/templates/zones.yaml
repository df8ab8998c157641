{{- /* `helm template` does not know the version of Kubernetes, so this does not depend on it. */}}
{{- if and .Values.zones.enabled .Values.zones.clusterRole }}
# Kubernetes before 1.35 does not tell a pod its zone, so find-zone reads it from the Node.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: multiraft-{{ .Release.Namespace }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: multiraft-{{ .Release.Namespace }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: multiraft-{{ .Release.Namespace }}}
subjects:
  - {kind: ServiceAccount, name: multiraft, namespace: {{ quote .Release.Namespace }}}
{{- end }}

{{- /*
The API server enforces these policies for each client, so they also stop `helm rollback` and the
output of `helm template`, which do not run the lookups of checks.yaml.
*/}}
{{- define "multiraft.guard" }}
{{- $name := printf "multiraft-%s.%s" .root.Release.Namespace .name }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
spec:
  failurePolicy: Fail
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .root.Release.Namespace }}}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [{{ .resource }}]
        resourceNames: [multiraft]
{{- end }}

{{- if ne (toString .Values.guards) "false" }}
{{- include "multiraft.guard" (dict "root" . "name" "nodes" "resource" "statefulsets") }}
  variables:
    - name: old
      expression: oldObject.spec.template.spec.containers.filter(c, c.name == 'multiraft')[0]
    - name: new
      expression: object.spec.template.spec.containers.filter(c, c.name == 'multiraft')[0]
    # Unlike the replicas, this keeps its value while all pods are stopped.
    - name: oldSize
      expression: int(variables.old.env.filter(e, e.name == 'CLUSTER_SIZE')[0].value)
    - name: newSize
      expression: int(variables.new.env.filter(e, e.name == 'CLUSTER_SIZE')[0].value)
    - name: stopsNodes
      expression: >-
        variables.newSize < variables.oldSize || (object.spec.replicas != oldObject.spec.replicas
        && object.spec.replicas > 0 && object.spec.replicas < variables.oldSize)
  validations:
    # The confirmation names the generation, so that an old revision or commit cannot repeat it.
    - expression: >-
        !variables.stopsNodes || object.metadata.?annotations[?'multiraft/scale-down-generation']
        .orValue('') == string(oldObject.metadata.generation)
      messageExpression: >-
        'the cluster has ' + string(variables.oldSize) + ' nodes, and this change would stop some '
        + 'that may have data. Keep replicas=' + string(variables.oldSize) + ', or run `multiraftctl '
        + 'node remove` for those nodes and then set scaleDownGeneration='
        + string(oldObject.metadata.generation)
    - expression: >-
        variables.old.image.startsWith('multiraft:') || !variables.new.image.startsWith('multiraft:')
      message: image.repository has its default, unlike the image that the cluster runs; use your values file
{{- include "multiraft.guard" (dict "root" . "name" "scale" "resource" "statefulsets/scale") }}
  validations:
    # Stopping all pods loses nothing.
    - expression: >-
        !has(object.spec.replicas) || object.spec.replicas == 0 || !has(oldObject.spec.replicas)
        || object.spec.replicas >= oldObject.spec.replicas
      message: this would stop nodes that may have data; run `multiraftctl node remove`, and then lower the chart's value replicas
{{- end }}

apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: multiraft
  {{- with include "multiraft.scaleDownGeneration" . }}
  annotations: {multiraft/scale-down-generation: {{ quote . }}}
  {{- end }}
spec:
  replicas: {{ int .Values.replicas }} # Change CLUSTER_SIZE and the first maxSkew together with this.
  serviceName: multiraft-nodes
  # No pod is ready without a majority, so none may wait for another one.
  podManagementPolicy: Parallel
  # A rolling update would stop a pod although another one is down or behind. After a change of the
  # template, the script `rollout` replaces the pods. The null removes an earlier default.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: multiraft}
  template:
    metadata:
      labels: {app.kubernetes.io/name: multiraft}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "multiraft.optionalPodFields" (list . .Values) }}
      serviceAccountName: multiraft
      automountServiceAccountToken: false
      # The variables of the Service would look like settings: MULTIRAFT_PORT and so on.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 20
      securityContext:
        {{- include "multiraft.podSecurity" . }}
        fsGroupChangePolicy: OnRootMismatch
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: multiraft}
      {{- if .Values.zones.enabled }}
      # BEGIN ZONES
      topologySpreadConstraints:
        # No zone gets more pods than this. Set it to a third of the replicas, rounded up.
        - maxSkew: {{ div (add .Values.replicas 2) 3 }}
          # With fewer zones than minDomains, maxSkew limits the pods of each zone instead of the
          # difference between zones. A limit on the difference would keep a restarted pod from
          # returning to its volume while another zone is down.
          minDomains: 1000
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: multiraft}
        # Within that limit, a new pod prefers the zone that has the fewest.
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: multiraft}
      # END ZONES
      {{- end }}
      initContainers:
        {{- if .Values.zones.enabled }}
        # BEGIN ZONES
        # This is a separate container so that the server has no token for Kubernetes.
        - name: find-zone
          image: {{ include "multiraft.image" . | quote }}
          command:
            - /usr/share/multiraft/container/find-zone
            - /etc/multiraft/zone/name
            - /etc/multiraft/kubernetes
          env:
            - name: POD_ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: zone, mountPath: /etc/multiraft/zone}
            - {name: kubernetes, mountPath: /etc/multiraft/kubernetes, readOnly: true}
        # END ZONES
        {{- end }}
        # The server sees only its own key, so that `node remove` can revoke all that it had. The
        # other files are links, which follow their Secret. A pod without its own key uses a key in
        # the shared Secret. The script is here because the images of earlier releases lack it.
        - name: pick-key
          image: {{ include "multiraft.image" . | quote }}
          workingDir: /etc/multiraft/security
          command:
            - sh
            - -ec
            - |
              rm -f ./*
              ln -s ../shared/* .
              if [ -e "../keys/$POD.key" ]; then
                rm -f tls.crt tls.key
                cp "../keys/$POD.crt" tls.crt
                cp "../keys/$POD.key" tls.key
                chmod 400 tls.crt tls.key
              elif [ ! -e tls.key ] && [ ! -e ca.key ]; then
                echo "the Secret multiraft-security-keys has no $POD.key; add it with issue-keys" >&2
                exit 1
              fi
          env:
            - name: POD
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: security, mountPath: /etc/multiraft/security}
            - {name: shared, mountPath: /etc/multiraft/shared, readOnly: true}
            - {name: keys, mountPath: /etc/multiraft/keys, readOnly: true}
      containers:
        - name: multiraft
          image: {{ include "multiraft.image" . | quote }}
          command: [/usr/share/multiraft/container/start-node]
          env:
            - name: CLUSTER_SIZE
              value: "{{ int .Values.replicas }}"
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: CLUSTER_DOMAIN
              value: multiraft-nodes.$(NAMESPACE).svc
            {{- if .Values.zones.enabled }}
            # BEGIN ZONES
            - name: ZONE_FILE
              value: /etc/multiraft/zone/name
            # END ZONES
            {{- end }}
            # The node gets 80% of this as -memory_mb.
            - name: MEMORY_LIMIT_MB
              valueFrom:
                resourceFieldRef: {resource: limits.memory, divisor: 1Mi}
            - name: MULTIRAFT_STATE_DIR
              value: /var/lib/multiraft/state
            - name: MULTIRAFT_SECURITY_DIR
              value: /etc/multiraft/security
            # Only used if the Secret has ca.key instead of tls.crt, as that of version 0.2.0 has.
            - name: MULTIRAFT_TLS_NAMES
              value: {{ include "multiraft.certificateNames" . }}
            # Without it, a pod that has no CPU limit starts one worker per core of its machine.
            - name: MULTIRAFT_WORKERS
              value: "{{ int .Values.workers }}"
            {{- range $name, $value := .Values.settings }}
            - name: MULTIRAFT_{{ upper $name }}
              {{- if and (eq $name "allowed_hosts") $value }}
              value: {{ include "multiraft.allowedHosts" $ | quote }}
              {{- /* checks.yaml explains an unknown flag. */}}
              {{- else if has $name ($.Files.Lines "settings.txt") }}
              value: {{ include "multiraft.setting" (list $name $value) }}
              {{- end }}
            {{- end }}
          ports:
            - {name: raft, containerPort: 8080}
            - {name: gossip, containerPort: 8080, protocol: UDP}
            - {name: api, containerPort: 9090}
          # Both paths answer without TLS and credentials. A start reads the log first.
          startupProbe:
            httpGet: {path: /livez, port: api}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: api}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            # The disruption budget counts ready pods, so a pod that catches up must not be ready.
            httpGet: {path: "/readyz?caught_up", port: api}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: {cpu: {{ quote .Values.cpu }}, memory: {{ quote .Values.memory }}}
            limits: {memory: {{ quote .Values.memory }}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/multiraft}
            - {name: security, mountPath: /etc/multiraft/security, readOnly: true}
            - {name: shared, mountPath: /etc/multiraft/shared, readOnly: true}
            - {name: zone, mountPath: /etc/multiraft/zone, readOnly: true}
            # For commands such as `multiraftctl import -`.
            - {name: scratch, mountPath: /var/tmp}
      volumes:
        - name: scratch
          emptyDir: {}
        - name: shared
          secret: {secretName: multiraft-security, defaultMode: 0440}
        - name: keys
          secret: {secretName: multiraft-security-keys, defaultMode: 0440, optional: true}
        - name: security
          emptyDir: {medium: Memory}
        - name: zone
          emptyDir: {}
        - name: kubernetes
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
  # A volume ties its pod to a zone, so its StorageClass must wait for the scheduler
  # (volumeBindingMode: WaitForFirstConsumer).
  {{- /* Kubernetes refuses any change here or in the selector, so neither may name a version. */}}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
---
# It has no permissions. Before Kubernetes 1.35, find-zone needs the permission to get nodes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: multiraft
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: multiraft
spec:
  # Do not raise this with the replicas: two pods of different zones can be a majority of a range.
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: multiraft}

# Generated from the Helm chart by scripts/manifests. You can edit a copy.
#
# Three nodes in three zones, with TLS and credentials, for any namespace. To run without zones,
# delete the marked blocks. See docs/operate/containers.md.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: multiraft
spec:
  # Do not raise this with the replicas: two pods of different zones can be a majority of a range.
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: multiraft}
---
# It has no permissions in Kubernetes. A role for S3 can trust it. The Jobs use it too.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: multiraft-backup
---
# It has no permissions. Before Kubernetes 1.35, find-zone needs the permission to get nodes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: multiraft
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
---
# Names for the pods. They must resolve before the pods are ready.
apiVersion: v1
kind: Service
metadata:
  name: multiraft-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: multiraft}
  ports:
    - {name: raft, port: 8080}
    - {name: gossip, port: 8080, protocol: UDP}
    - {name: api, port: 9090}
---
# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: multiraft
spec:
  # BEGIN ZONES
  # Prefers the nodes in the client's zone. Kubernetes before 1.34 lacks the name PreferSameZone.
  trafficDistribution: PreferClose
  # END ZONES
  selector: {app.kubernetes.io/name: multiraft}
  ports:
    - {name: api, port: 9090, appProtocol: https}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: multiraft
spec:
  replicas: 3 # Change CLUSTER_SIZE and the first maxSkew together with this.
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
    spec:
      serviceAccountName: multiraft
      automountServiceAccountToken: false
      # The variables of the Service would look like settings: MULTIRAFT_PORT and so on.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 20
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
        fsGroupChangePolicy: OnRootMismatch
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: multiraft}
      # BEGIN ZONES
      topologySpreadConstraints:
        # No zone gets more pods than this. Set it to a third of the replicas, rounded up.
        - maxSkew: 1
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
      initContainers:
        # BEGIN ZONES
        # This is a separate container so that the server has no token for Kubernetes.
        - name: find-zone
          image: "multiraft:0.6.0"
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
        # The server sees only its own key, so that `node remove` can revoke all that it had. The
        # other files are links, which follow their Secret. A pod without its own key uses a key in
        # the shared Secret. The script is here because the images of earlier releases lack it.
        - name: pick-key
          image: "multiraft:0.6.0"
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
          image: "multiraft:0.6.0"
          command: [/usr/share/multiraft/container/start-node]
          env:
            - name: CLUSTER_SIZE
              value: "3"
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: CLUSTER_DOMAIN
              value: multiraft-nodes.$(NAMESPACE).svc
            # BEGIN ZONES
            - name: ZONE_FILE
              value: /etc/multiraft/zone/name
            # END ZONES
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
              value: multiraft,multiraft.$(NAMESPACE),multiraft.$(NAMESPACE).svc,multiraft.$(NAMESPACE).svc.cluster.local,multiraft-nodes,multiraft-nodes.$(NAMESPACE),multiraft-nodes.$(NAMESPACE).svc,multiraft-nodes.$(NAMESPACE).svc.cluster.local,*.multiraft-nodes.$(NAMESPACE),*.multiraft-nodes.$(NAMESPACE).svc,*.multiraft-nodes.$(NAMESPACE).svc.cluster.local
            # Without it, a pod that has no CPU limit starts one worker per core of its machine.
            - name: MULTIRAFT_WORKERS
              value: "2"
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
            requests: {cpu: "1", memory: "2Gi"}
            limits: {memory: "2Gi"}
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
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: "20Gi"}
---
# Creates the Secrets of the nodes unless they exist; the pods wait for them. The CA keys and the
# admin's token go into the Secret multiraft-security-admin, which no node mounts.
apiVersion: batch/v1
kind: Job
metadata:
  # The pod of a Job cannot be changed, so another pod gets another name.
  name: multiraft-security-5b1a1d19
spec:
  ttlSecondsAfterFinished: 30
  template:
    spec:
      serviceAccountName: multiraft-security
      restartPolicy: OnFailure
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: create-secret
          image: "multiraft:0.6.0"
          command:
            - /usr/share/multiraft/container/create-secret
            - multiraft-security
            # The names in the certificate of the nodes. Add that of your load balancer.
            - multiraft,multiraft.$(NAMESPACE),multiraft.$(NAMESPACE).svc,multiraft.$(NAMESPACE).svc.cluster.local,multiraft-nodes,multiraft-nodes.$(NAMESPACE),multiraft-nodes.$(NAMESPACE).svc,multiraft-nodes.$(NAMESPACE).svc.cluster.local,*.multiraft-nodes.$(NAMESPACE),*.multiraft-nodes.$(NAMESPACE).svc,*.multiraft-nodes.$(NAMESPACE).svc.cluster.local
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            # Each of this many pods gets a key of its own.
            - name: NODE_KEYS
              value: "64"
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

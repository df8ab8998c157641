# Three nodes with TLS and credentials, for any namespace. See docs/operate/containers.md.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: multiraft
spec:
  replicas: 3 # Keep CLUSTER_SIZE equal to this.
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
      automountServiceAccountToken: false
      # The variables of the Service would look like settings: MULTIRAFT_PORT and so on.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 20
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: multiraft}
      containers:
        - name: multiraft
          image: multiraft:0.4.0-dev
          command: [/usr/share/multiraft/container/start-node]
          env:
            - name: CLUSTER_SIZE
              value: "3"
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: CLUSTER_DOMAIN
              value: multiraft-nodes.$(NAMESPACE).svc
            - name: MULTIRAFT_STATE_DIR
              value: /var/lib/multiraft/state
            - name: MULTIRAFT_SECURITY_DIR
              value: /etc/multiraft/security
            # Only used if the Secret has ca.key instead of tls.crt, as that of version 0.2.0 has.
            - name: MULTIRAFT_TLS_NAMES
              value: multiraft,multiraft.$(NAMESPACE),multiraft.$(NAMESPACE).svc,multiraft.$(NAMESPACE).svc.cluster.local
            # Fixed at the first start of a volume. Without it, a pod that has no CPU limit starts
            # one worker per core of its machine.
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
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/multiraft}
            - {name: security, mountPath: /etc/multiraft/security, readOnly: true}
      volumes:
        - name: security
          secret: {secretName: multiraft-security, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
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
  selector: {app.kubernetes.io/name: multiraft}
  ports:
    - {name: api, port: 9090, appProtocol: https}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: multiraft
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: multiraft}
---
# Creates the Secret of the nodes unless it exists; their pods wait for it. The CA keys and the
# admin's token go into the Secret multiraft-security-admin, which no pod mounts.
apiVersion: batch/v1
kind: Job
metadata:
  name: multiraft-security
spec:
  # A Job cannot be changed, so it must be gone before this file is applied with another image.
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
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: create-secret
          image: multiraft:0.4.0-dev
          command:
            - /usr/share/multiraft/container/create-secret
            - multiraft-security
            # The names in the certificate of the nodes. Add that of your load balancer.
            - multiraft,multiraft.$(NAMESPACE),multiraft.$(NAMESPACE).svc,multiraft.$(NAMESPACE).svc.cluster.local,*.multiraft-nodes.$(NAMESPACE).svc
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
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

# The StatefulSet that 0.3.0 shipped. Later manifests must apply over it.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: multiraft
spec:
  replicas: 3 # Keep CLUSTER_SIZE equal to this.
  serviceName: multiraft-nodes
  podManagementPolicy: Parallel
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  minReadySeconds: 10
  selector:
    matchLabels: {app.kubernetes.io/name: multiraft}
  template:
    metadata:
      labels: {app.kubernetes.io/name: multiraft}
    spec:
      automountServiceAccountToken: false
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
          image: multiraft:0.3.0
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
            - name: MULTIRAFT_TLS_NAMES
              value: multiraft,multiraft.$(NAMESPACE),multiraft.$(NAMESPACE).svc,multiraft.$(NAMESPACE).svc.cluster.local
            - name: MULTIRAFT_WORKERS
              value: "2"
          ports:
            - {name: raft, containerPort: 8080}
            - {name: gossip, containerPort: 8080, protocol: UDP}
            - {name: api, containerPort: 9090}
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

# Generated from the Helm chart by scripts/manifests. You can edit a copy.
#
# A continuous backup of the cluster of kubernetes.yaml; see docs/operate/containers.md. Set the
# location below. For storage other than Amazon's, add the argument --s3-endpoint=URL.
#
# Create two Secrets first. The file `token` belongs to a user with the role `backup`. Keep a copy
# of the file `key` elsewhere, because a restore needs it. `aws.env` sets AWS_REGION,
# AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Omit the two keys if the service account has a role.
#
#   kubectl create secret generic multiraft-backup --from-file=token,key
#   kubectl create secret generic multiraft-backup-s3 --from-env-file=aws.env
# It has no permissions in Kubernetes. A role for S3 can trust it. The Jobs use it too.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: multiraft-backup
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: multiraft-backup
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  # One agent is active. The other one stands by, and takes over if the first stops reporting.
  replicas: 2
  # An old agent stops only after a new one has reached the cluster and the bucket, and has stayed.
  minReadySeconds: 30
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {app.kubernetes.io/name: multiraft-backup}
  template:
    metadata:
      labels: {app.kubernetes.io/name: multiraft-backup}
    spec:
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
          image: "multiraft:0.6.0"
          command: [multiraftctl, backup, follow]
          args:
            - "s3://BUCKET/PREFIX"
            - --every=5s
            - --base-every=24h
            - --keep=7d
            - --key-file=/etc/multiraft/backup/key
            - --ready-file=/var/tmp/ready
          readinessProbe:
            exec: {command: [test, -e, /var/tmp/ready]}
            periodSeconds: 5
            timeoutSeconds: 5
          env:
            - {name: MULTIRAFTCTL_ENDPOINTS, value: "multiraft:9090"}
            - {name: MULTIRAFTCTL_CACERT, value: /etc/multiraft/ca/ca.crt}
            - {name: MULTIRAFTCTL_TOKEN_FILE, value: /etc/multiraft/backup/token}
            - {name: TMPDIR, value: /var/tmp}
          envFrom:
            - secretRef: {name: "multiraft-backup-s3"}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 250m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: credentials, mountPath: /etc/multiraft/backup, readOnly: true}
            - {name: ca, mountPath: /etc/multiraft/ca, readOnly: true}
            - {name: scratch, mountPath: /var/tmp}
      volumes:
        - name: credentials
          secret: {secretName: "multiraft-backup", defaultMode: 0440}
        # The agents see only this file of the nodes' Secret.
        - name: ca
          secret:
            secretName: multiraft-security
            items: [{key: ca.crt, path: ca.crt}]
        - name: scratch
          emptyDir: {}

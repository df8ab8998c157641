# A continuous backup of the cluster of kubernetes.yaml; see docs/operate/continuous-backup.md.
# Set the location below, and create two Secrets first. The file `token` belongs to a user with the
# role `backup`. Keep a copy of the file `key` elsewhere, because a restore needs it.
#
#   kubectl create secret generic multiraft-backup --from-file=ca.crt,token,key
#   kubectl create secret generic multiraft-backup-s3 --from-env-file=aws.env
apiVersion: apps/v1
kind: Deployment
metadata:
  name: multiraft-backup
spec:
  # One follower is active. The other one stands by, and takes over if the first stops reporting.
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: multiraft-backup}
  template:
    metadata:
      labels: {app.kubernetes.io/name: multiraft-backup}
    spec:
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
          image: multiraft:0.5.0-dev
          command: [multiraftctl, backup, follow]
          # For storage other than Amazon's, add --s3-endpoint=URL.
          args:
            - s3://BUCKET/PREFIX
            - --every=5s
            - --base-every=24h
            - --keep=7d
            - --key-file=/etc/multiraft/backup/key
          env:
            - {name: MULTIRAFTCTL_ENDPOINTS, value: "multiraft:9090"}
            - {name: MULTIRAFTCTL_CACERT, value: /etc/multiraft/backup/ca.crt}
            - {name: MULTIRAFTCTL_TOKEN_FILE, value: /etc/multiraft/backup/token}
            - {name: TMPDIR, value: /var/tmp}
          # AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. In EKS, omit the two keys, and
          # give the pod a serviceAccountName that has an IAM role.
          envFrom:
            - secretRef: {name: multiraft-backup-s3}
          terminationMessagePolicy: FallbackToLogsOnError
          resources:
            requests: {cpu: 250m, memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: credentials, mountPath: /etc/multiraft/backup, readOnly: true}
            - {name: scratch, mountPath: /var/tmp}
      volumes:
        - name: credentials
          secret: {secretName: multiraft-backup, defaultMode: 0440}
        - name: scratch
          emptyDir: {}

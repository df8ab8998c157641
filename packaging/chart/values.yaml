# docs/operate/containers.md shows how to install this chart. The objects have fixed names, so each
# cluster needs its own namespace.

image:
  repository: multiraft
  # The default is the version of the chart.
  tag: ""
  # The names of Secrets for your container registry.
  pullSecrets: []

# The number of nodes. Add three at a time, so that the zones stay equal.
replicas: 3
# To lower `replicas`, first remove the nodes with `multiraftctl node remove`. Then confirm that by
# setting this to the previous value of `replicas`, for one upgrade.
scaleDownFrom: 0
# The same confirmation for `helm template` and Argo CD. The refusal of the guards names its value.
scaleDownGeneration: 0

# Creates admission policies that refuse fewer replicas and the default image, even in
# `helm rollback` or the output of `helm template`. Turn this off if you may not create objects
# outside of the namespace.
guards: true

rollout:
  # After each change, a Job replaces the outdated pods. It needs the Secret of monitoring.secret.
  enabled: false
  # Accepts the outage of groups with fewer than three voters, as in a cluster of one node.
  allowSmallGroups: false

zones:
  # Spreads the nodes over three zones, and labels each with its zone.
  enabled: true
  # Before Kubernetes 1.35, a pod has to read its zone from the Node object, and the chart creates a
  # ClusterRole for that. Turn this off from 1.35, or if somebody else grants the permission.
  clusterRole: true

# The resources of each node. It gets 80% of the memory as -memory_mb.
cpu: 1
memory: 2Gi
# The most threads that serve requests. A node uses only as many as its load needs.
workers: 2
storage:
  size: 20Gi
  # The class must have `volumeBindingMode: WaitForFirstConsumer`. Empty means the default class.
  className: ""

# Flags of the server without their dash, such as {election_ms: 2000, labels: disk=ssd}.
settings: {}

# These apply to the pods of the nodes.
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

# Lets the platform choose the user and group of all pods, as OpenShift requires. Otherwise they are
# 10001.
platformAssignsUser: false
# The DNS domain of Kubernetes.
clusterDomain: cluster.local

security:
  # Further names for the certificate of the nodes, such as that of a load balancer. They are only
  # used when the Secret multiraft-security is created.
  hosts: []
  # Deletes the Job that creates this Secret that many seconds after it has finished. 0 keeps it.
  jobTtlSeconds: 0

backup:
  # s3://BUCKET/PREFIX. Without a location, there is no backup.
  location: ""
  every: 5s
  baseEvery: 24h
  # How far back you can restore. Empty means the period last used for this location, or 7d.
  # Less than a day needs --allow-short-keep in extraArgs.
  keep: ""
  # The version of the agents, if it differs from image.tag, as during a downgrade of the nodes.
  imageTag: ""
  # The Secret with the files `token`, of a user with the role backup, and `key`, for encryption.
  secret: multiraft-backup
  s3:
    region: ""
    # The URL of storage other than Amazon's.
    endpoint: ""
    # Set at most one of roleArn and keysSecret. With neither, the agents need the role that EKS
    # Pod Identity associates with their service account, which is multiraft-backup.
    #
    # A role that trusts this service account as a web identity.
    roleArn: ""
    # The URL at which to assume that role, if it is not one of Amazon's.
    stsEndpoint: ""
    # A Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
    keysSecret: ""
  # Further options of `multiraftctl backup follow`, such as --groups-every=1h.
  extraArgs: []
  # Further variables, such as https_proxy. AWS_CA_BUNDLE can name another file of the Secret above,
  # which is mounted at /etc/multiraft/backup.
  env: {}
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 2Gi}
  nodeSelector: {}
  tolerations: []

# The next three Jobs are only for `helm template`, whose output you give to `kubectl create`. They
# use the key, the S3 settings and the placement that `backup` has.
#
# Restores a backup into a new cluster, or a part of it into any cluster.
restore:
  # s3://BUCKET/PREFIX. Without a location, there is no Job.
  location: ""
  # A time such as "2030-01-31T12:00:00Z". Empty means the newest restore point.
  at: ""
  # Required with a location. "add" lets the credentials in the backup work in this cluster, which
  # then replaces the saved one. "omit" leaves them out, as for a test copy.
  users: ""
  # The Secret with the file `admin.token` of this cluster. A rollback uses it too.
  adminSecret: multiraft-security-admin
  # Further options of `multiraftctl backup restore`, such as --parallel=16.
  extraArgs: []

# Returns some keys to an earlier state.
rollback:
  # s3://BUCKET/PREFIX. Without a location, there is no Job.
  location: ""
  # A time such as "2030-01-31T12:00:00Z".
  at: ""
  # The prefix of the keys.
  prefix: ""
  # Without this, the Job only lists the keys that would change.
  confirm: false
  # Further options of `multiraftctl backup rollback`, such as --continue.
  extraArgs: []

# Reads all files of a backup to find damage.
verify:
  # s3://BUCKET/PREFIX. Without a location, there is no Job.
  location: ""
  # Further options of `multiraftctl backup verify`.
  extraArgs: []

monitoring:
  # Creates a PodMonitor and a PrometheusRule with the alerts. Both need the Prometheus Operator.
  enabled: false
  # The Secret with the file `token` of a user with the role monitor.
  secret: multiraft-monitor
  interval: 15s
  # The labels by which your Prometheus selects both objects, such as {release: prometheus}.
  labels: {}
  # The names of alerts to leave out.
  disabledAlerts: []

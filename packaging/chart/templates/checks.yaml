{{- /* This template has no objects. It refuses values that the schema cannot, or cannot explain. */}}

{{- if regexMatch `(:[^/]*|@.*)$` .Values.image.repository }}
  {{- fail "image.repository must not include a tag; put that into image.tag" }}
{{- end }}
{{- if and .Values.zones.enabled (lt (int .Values.replicas) 3) }}
  {{- fail "three zones need at least 3 replicas; raise replicas, or set zones.enabled=false" }}
{{- end }}
{{- if lt (include "multiraft.bytes" .Values.memory | int64) (mul 640 1048576) }}
  {{- fail "memory must be a whole number with a unit, such as 2Gi or 1536Mi, and at least 640Mi" }}
{{- end }}
{{- $storageBytes := include "multiraft.bytes" .Values.storage.size }}
{{- if eq $storageBytes "0" }}
  {{- fail "storage.size must be a whole number with a unit, such as 20Gi" }}
{{- end }}

{{- /* `multiraftctl security node` takes 32 names, and adds three for loopback. */}}
{{- if gt (include "multiraft.certificateNames" . | splitList "," | len) 29 }}
  {{- fail "security.hosts and settings.allowed_hosts have more than 18 names, which do not fit into a certificate; use a wildcard such as *.example.com in security.hosts" }}
{{- end }}

{{- $ownFlags := list "id" "raft" "api" "advertise_raft" "advertise_api" "join" "bootstrap" "replace_lost_disk" "state_dir" "security_dir" "tls_names" }}
{{- /* A node only warns about an unknown variable. */}}
{{- $knownFlags := .Files.Lines "settings.txt" }}
{{- range $name, $value := .Values.settings }}
  {{- if not (regexMatch `^[a-z][a-z0-9_]*$` $name) }}
    {{- fail (printf "settings.%s: write the name of a flag without its dash, such as election_ms" $name) }}
  {{- else if not (has $name $knownFlags) }}
    {{- fail (printf "settings.%s: the server has no such flag; `multiraft -help` lists them" $name) }}
  {{- else if and (eq $name "hold_cluster_version") (not (regexMatch `^[0-9]$` (toString $value))) }}
    {{- fail "settings.hold_cluster_version must be the number that `multiraftctl cluster status` prints as the cluster version" }}
  {{- else if eq $name "workers" }}
    {{- fail "settings.workers: set the value `workers` instead" }}
  {{- else if has $name $ownFlags }}
    {{- fail (printf "settings.%s: the chart chooses this flag for each node; remove it" $name) }}
  {{- else if and (eq $name "labels") $.Values.zones.enabled (regexMatch `(^|,) *zone *=` (toString $value)) }}
    {{- fail "settings.labels: each node gets the zone of its machine; remove the label `zone`" }}
  {{- end }}
{{- end }}

{{- with .Values.backup }}
  {{- if and .location (not (regexMatch `^s3://[^/]+` .location)) }}
    {{- fail "backup.location must have the form s3://BUCKET/PREFIX, because the backup agents have no volume" }}
  {{- end }}
  {{- if and (not .location) (not (or ($.Values.restore).location ($.Values.rollback).location ($.Values.verify).location)) (compact (values .s3)) }}
    {{- fail "backup.s3 is set, but there would be no backup; also set backup.location" }}
  {{- end }}
  {{- range $name, $value := pick . "every" "baseEvery" "keep" }}
    {{- $isDuration := regexMatch `^([0-9]+(\.[0-9]+)?(ms|s|m|h|d))+$` (toString $value) }}
    {{- if not (or $isDuration (and (eq $name "keep") (eq (toString $value) ""))) }}
      {{- fail (printf "backup.%s must be a duration with a unit, such as 30s, 12h or 7d" $name) }}
    {{- end }}
  {{- end }}
  {{- $everySeconds := 0 }}
  {{- $units := dict "ms" 0.001 "s" 1 "m" 60 "h" 3600 "d" 86400 }}
  {{- range regexFindAll `[0-9.]+[a-z]+` (toString .every) -1 }}
    {{- $everySeconds = addf $everySeconds (mulf (regexFind `[0-9.]+` .) (get $units (regexFind `[a-z]+` .))) }}
  {{- end }}
  {{- $keepSeconds := 0 }}
  {{- range regexFindAll `[0-9.]+[a-z]+` (toString .keep) -1 }}
    {{- $keepSeconds = addf $keepSeconds (mulf (regexFind `[0-9.]+` .) (get $units (regexFind `[a-z]+` .))) }}
  {{- end }}
  {{- if and .keep (lt (float64 $keepSeconds) 86400.0) (not (has "--allow-short-keep" (.extraArgs | default list))) }}
    {{- fail "backup.keep is less than a day. The unit m means minutes, so write months in days, such as 180d, or add --allow-short-keep to backup.extraArgs" }}
  {{- end }}
  {{- if or (lt $everySeconds 0.1) (gt $everySeconds 3600.0) }}
    {{- fail "backup.every must be between 100ms and 1h" }}
  {{- end }}
  {{- if and .location (not .s3.keysSecret) (regexMatch `^v?0\.[0-4]\.` (.imageTag | default $.Values.image.tag)) }}
    {{- fail (printf "backup agents before 0.5.0 cannot get credentials from a role; set backup.imageTag=%s, which also works with older nodes" $.Chart.AppVersion) }}
  {{- end }}
  {{- if and .s3.roleArn .s3.keysSecret }}
    {{- fail "set only one of backup.s3.roleArn and backup.s3.keysSecret, because keys would take precedence over the role" }}
  {{- end }}
  {{- if and .s3.stsEndpoint (not .s3.roleArn) }}
    {{- fail "backup.s3.stsEndpoint is only used to assume a role; also set backup.s3.roleArn" }}
  {{- end }}
{{- end }}

{{- range $name, $job := pick .Values "restore" "rollback" "verify" }}
  {{- if and .location (not (regexMatch `^s3://[^/]+` .location)) }}
    {{- fail (printf "%s.location must have the form s3://BUCKET/PREFIX, because the Job has no volume" $name) }}
  {{- end }}
  {{- if and (not .location) (or .at .prefix .confirm .extraArgs) }}
    {{- fail (printf "values of %s are set, but there would be no Job; also set %s.location" $name $name) }}
  {{- end }}
  {{- if and .at (not (regexMatch `^[0-9]{4}-?[0-9]{2}-?[0-9]{2}` .at)) }}
    {{- fail (printf "%s.at must be a time such as 2030-01-31T12:00:00Z, so that each run chooses the same restore point" $name) }}
  {{- end }}
  {{- /* The lookup finds nothing under `helm template`. */}}
  {{- if and .location (lookup "v1" "ServiceAccount" $.Release.Namespace "") }}
    {{- fail (printf "the Job of %s.location must not become part of the release, because `helm rollback` would run it again; give the output of `helm template --show-only templates/jobs.yaml` to `kubectl create`" $name) }}
  {{- end }}
{{- end }}
{{- if gt (list (.Values.restore).location (.Values.rollback).location (.Values.verify).location | compact | len) 1 }}
  {{- fail "run one Job at a time: set only one of restore.location, rollback.location and verify.location" }}
{{- end }}
{{- with .Values.rollback }}
  {{- if and .location (not .prefix) (not (regexMatch `(^| )--(start|end)\b` (join " " .extraArgs))) }}
    {{- fail "set rollback.prefix, or choose the keys with --start and --end in rollback.extraArgs" }}
  {{- end }}
{{- end }}
{{- with .Values.restore }}
  {{- $isPart := regexMatch `(^| )--(only|start|end)\b` (join " " .extraArgs) }}
  {{- if and .location (not $isPart) (eq (trimSuffix "/" .location) (trimSuffix "/" ($.Values.backup.location | default ""))) }}
    {{- fail "a restored cluster cannot continue the backup that it came from; give backup.location a new prefix" }}
  {{- end }}
  {{- range .extraArgs }}
    {{- if regexMatch `^--(replace|prefix|to-prefix)(=|$)` . }}
      {{- fail (printf "restore.extraArgs: %s makes it a rollback, which this Job could run twice; use the values of `rollback`" .) }}
    {{- end }}
  {{- end }}
  {{- if and .location (not .users) }}
    {{- fail "set restore.users=add if this cluster replaces the saved one, so that its users and tokens work here, or restore.users=omit for a test copy" }}
  {{- end }}
{{- end }}

{{- /*
An upgrade with `--set` but without its values file gets the defaults for all other values. These
checks stop it before it changes anything. `helm template` and `helm rollback` do not run them, and
are stopped by guards.yaml instead.
*/}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace "multiraft" }}
{{- /* While the volumes are being enlarged, the pods have no StatefulSet. */}}
{{- with (($set.spec).template).spec | default (lookup "v1" "Pod" .Release.Namespace "multiraft-0").spec }}
  {{- $variables := dict }}
  {{- range .containers }}
    {{- if eq .name "multiraft" }}
      {{- range .env }}
        {{- $_ := set $variables .name .value }}
      {{- end }}
      {{- if and (eq $.Values.image.repository "multiraft") (not (hasPrefix "multiraft:" .image)) }}
        {{- fail (printf "the cluster runs the image %s, but image.repository has its default; add --values with your values file" .image) }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- $size := int $variables.CLUSTER_SIZE }}
  {{- $isConfirmed := or (eq (int $.Values.scaleDownFrom) $size) (and $set (eq (int $.Values.scaleDownGeneration) (int $set.metadata.generation))) }}
  {{- if and (lt (int $.Values.replicas) $size) (not $isConfirmed) }}
    {{- fail (printf "the cluster has %d nodes, and replicas=%d would stop some that may have data. Set replicas=%d, or run `multiraftctl node remove` for the ids above %d and then set scaleDownFrom=%d" $size (int $.Values.replicas) $size (int $.Values.replicas) $size) }}
  {{- end }}
{{- end }}
{{- $orphan := printf "`kubectl --namespace %s delete statefulset multiraft --cascade=orphan`, which leaves the pods running" .Release.Namespace }}
{{- with $set.spec }}
  {{- $claim := (first .volumeClaimTemplates).spec }}
  {{- $size := $claim.resources.requests.storage }}
  {{- $class := $claim.storageClassName | default "" }}
  {{- if or (ne (include "multiraft.bytes" $size) $storageBytes) (ne $class ($.Values.storage.className | default "")) }}
    {{- fail (printf "Kubernetes cannot change the storage of a StatefulSet; set storage.size=%s and storage.className=%q. To give new volumes the new storage, first run %s" $size $class $orphan) }}
  {{- end }}
{{- end }}
{{- /* One volume may be larger for a reason of its own, so the smallest one counts. */}}
{{- $smallest := "" }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
  {{- $size := .spec.resources.requests.storage }}
  {{- if and (hasPrefix "state-multiraft-" .metadata.name) (or (not $smallest) (lt (include "multiraft.bytes" $size | int64) (include "multiraft.bytes" $smallest | int64))) }}
    {{- $smallest = $size }}
  {{- end }}
{{- end }}
{{- if gt (include "multiraft.bytes" $smallest | int64) (int64 $storageBytes) }}
  {{- fail (printf "the volumes have %s, but a new one would get only %s. Set storage.size=%s, and if the StatefulSet exists, first run %s" $smallest .Values.storage.size $smallest $orphan) }}
{{- end }}
{{- $dropped := list }}
{{- if not .Values.backup.location }}
  {{- $dropped = append $dropped (lookup "apps/v1" "Deployment" .Release.Namespace "multiraft-backup") }}
{{- end }}
{{- if and (not .Values.monitoring.enabled) (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1/PrometheusRule") }}
  {{- $dropped = append $dropped (lookup "monitoring.coreos.com/v1" "PrometheusRule" .Release.Namespace "multiraft") }}
{{- end }}
{{- range $dropped }}
  {{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) $.Release.Name }}
    {{- fail (printf "these values lack the %s %s; add --values with your values file. If you no longer want it, first run `kubectl --namespace %s delete %s %s`" .kind .metadata.name $.Release.Namespace (lower .kind) .metadata.name) }}
  {{- end }}
{{- end }}

{{/* Refuses combinations of values. values.schema.json checks each value alone; its errors could not explain these. */}}
{{- define "granary.checkValues" -}}
{{- $name := include "granary.name" . -}}
{{- /* A pod's revision label is the StatefulSet's name and 11 more characters, and may have 63. */ -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,51}$" $name) -}}
  {{- fail (printf "the release's objects would be named %s, but a name must start with a letter, and have no dot and at most 52 characters" $name) -}}
{{- end -}}
{{- with .Values -}}
  {{- if not .image.repository -}}
    {{- fail "image.repository is required: no image is published, so build silo-config/container/Dockerfile and push it to your registry" -}}
  {{- end -}}
  {{- if eq .engine "raft" -}}
    {{- if .postgres.existingSecret -}}
      {{- fail "postgres.existingSecret needs engine=postgres" -}}
    {{- end -}}
    {{- if not .persistence.enabled -}}
      {{- fail "the Raft engine needs persistence.enabled: the volumes hold the only copies of the data" -}}
    {{- end -}}
    {{- if not (or .tls.peer.existingSecret .networkPolicy.enabled) -}}
      {{- fail "the Raft engine needs tls.peer.existingSecret or networkPolicy.enabled: otherwise every pod has full access through the peer port" -}}
    {{- end -}}
    {{- if and .podDisruptionBudget.enabled (gt (int .podDisruptionBudget.maxUnavailable) (max 1 (div (sub .replicas 1) 2))) -}}
      {{- fail "podDisruptionBudget.maxUnavailable would let evictions take the Raft majority: it must be less than half of replicas" -}}
    {{- end -}}
  {{- else if not .postgres.existingSecret -}}
    {{- fail "engine=postgres needs postgres.existingSecret, a Secret with the connection string" -}}
  {{- end -}}
  {{- if and .tls.client.clientCertAuth (not .tls.client.existingSecret) -}}
    {{- fail "tls.client.clientCertAuth needs tls.client.existingSecret" -}}
  {{- end -}}
  {{- if and .auth.enabled (not .auth.existingSecret) -}}
    {{- fail "auth.enabled needs auth.existingSecret, a Secret with root's password" -}}
  {{- end -}}
  {{- if and .auth.existingSecret (not .auth.enabled) -}}
    {{- fail "auth.existingSecret needs auth.enabled: otherwise every client has full access" -}}
  {{- end -}}
  {{- if and .auth.enabled .tls.client.clientCertAuth (not .auth.clientCertSecret) -}}
    {{- fail "auth.enabled with tls.client.clientCertAuth needs auth.clientCertSecret, a client certificate for the Job that enables authentication" -}}
  {{- end -}}
  {{- if and (not .backup.url) (or .backup.s3.existingSecret .backup.encryption.existingSecret .backup.existingClaim) -}}
    {{- fail "backup.url is empty, so nothing would be backed up: set it, or remove the backup's Secrets and claim" -}}
  {{- end -}}
  {{- if ne (hasPrefix "file:" .backup.url) (not (empty .backup.existingClaim)) -}}
    {{- fail "backup.url=file:///backup and backup.existingClaim need each other: all members must share the directory" -}}
  {{- end -}}
{{- end -}}
{{- include "granary.checkExtraFlags" . -}}
{{- end -}}

{{/* Refuses a setting in extraArgs or extraEnv that would override or defeat the chart's own. */}}
{{- define "granary.checkExtraFlags" -}}
{{- $own := list "config-file" "initial-cluster" "initial-cluster-state" "postgres" -}}
{{- range include "granary.args" . | fromYamlArray -}}
  {{- $own = append $own (splitList "=" . | first | trimPrefix "--") -}}
{{- end -}}
{{- $extra := list -}}
{{- range .Values.extraArgs -}}
  {{- $extra = append $extra (splitList "=" . | first | trimPrefix "--") -}}
{{- end -}}
{{- range .Values.extraEnv -}}
  {{- if regexMatch "^(ETCD|GRANARY)_" .name -}}
    {{- $extra = append $extra (splitList "_" .name | rest | join "-" | lower) -}}
  {{- end -}}
{{- end -}}
{{- range $extra -}}
  {{- if has . $own -}}
    {{- fail (printf "extraArgs and extraEnv cannot set --%s, because it conflicts with the chart's own flags: see values.yaml" .) -}}
  {{- end -}}
{{- end -}}
{{- if and (has "force-new-cluster" $extra) (gt (int .Values.replicas) 1) -}}
  {{- fail "--force-new-cluster needs replicas=1: otherwise every member would become a cluster of its own" -}}
{{- end -}}
{{- end -}}

{{/*
The data of the ConfigMap that the last install or upgrade wrote, as JSON. It is empty if the members and their volumes are gone, and under
`helm template`, where lookup finds nothing.
*/}}
{{- define "granary.installed" -}}
{{- $name := include "granary.name" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $installed := (lookup "v1" "ConfigMap" $namespace (print $name "-cluster")).data | default dict -}}
{{- $hasData := lookup "apps/v1" "StatefulSet" $namespace $name -}}
{{- range until (int $installed.replicas) -}}
  {{- $hasData = or $hasData (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-%d" $name .)) -}}
{{- end -}}
{{- empty $hasData | ternary dict $installed | toJson -}}
{{- end -}}

{{/* Refuses changes that would separate the members from their data, or cost the quorum. */}}
{{- define "granary.checkChanges" -}}
{{- $installed := include "granary.installed" . | fromJson -}}
{{- if $installed -}}
  {{- $replicas := int .Values.replicas -}}
  {{- if ne $installed.engine .Values.engine -}}
    {{- fail (printf "engine cannot change from %s to %s: restore a snapshot into a new release instead" $installed.engine .Values.engine) -}}
  {{- end -}}
  {{- if and (eq .Values.engine "postgres") (ne $installed.schema .Values.postgres.schema) -}}
    {{- fail (printf "postgres.schema cannot change from %s to %s: the store is in the old schema" $installed.schema .Values.postgres.schema) -}}
  {{- end -}}
  {{- if and (eq .Values.engine "raft") (ne (int $installed.replicas) $replicas) -}}
    {{- if ne (int .Values.raft.confirmReplicas) $replicas -}}
      {{- fail (printf "changing replicas from %s to %d does not change the Raft membership: run `etcdctl member add` or `member remove` first, and then set raft.confirmReplicas=%d" $installed.replicas $replicas $replicas) -}}
    {{- end -}}
    {{- if eq .Values.raft.initialClusterState "new" -}}
      {{- fail "replicas cannot change with raft.initialClusterState=new: the new pods could found a second cluster" -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

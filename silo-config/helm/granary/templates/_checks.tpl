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
    {{- if not (or (include "granary.verifiesPeers" $) .networkPolicy.enabled) -}}
      {{- fail "the Raft engine needs clusterSecret.existingSecret, tls.peer.existingSecret or networkPolicy.enabled: otherwise every pod has full access through the peer port" -}}
    {{- end -}}
    {{- if and .podDisruptionBudget.enabled (gt (int .podDisruptionBudget.maxUnavailable) (max 1 (div (sub .replicas 1) 2))) -}}
      {{- fail "podDisruptionBudget.maxUnavailable would let evictions take the Raft majority: it must be less than half of replicas" -}}
    {{- end -}}
  {{- else if not .postgres.existingSecret -}}
    {{- fail "engine=postgres needs postgres.existingSecret, a Secret with the connection string" -}}
  {{- end -}}
  {{- if and (.readReplicas).count (ne .engine "raft") -}}
    {{- fail "readReplicas.count needs engine=raft: on PostgreSQL no member is part of a quorum, so raise replicas instead" -}}
  {{- end -}}
  {{- /* An older Kubernetes ignores the volume retention policy. A release that already has read replicas can still be upgraded. */ -}}
  {{- if and (.readReplicas).count (semverCompare "<1.27.0-0" $.Capabilities.KubeVersion.Version) -}}
    {{- if not (lookup "apps/v1" "StatefulSet" $.Release.Namespace (print $name "-read")) -}}
      {{- fail "readReplicas.count needs Kubernetes 1.27 or newer: an older one keeps the volume of a removed replica, with which its successor cannot start" -}}
    {{- end -}}
  {{- end -}}
  {{- if and (.readReplicas).count (gt (len $name) 47) -}}
    {{- fail (printf "the read replicas would be named %s-read, but a name may have at most 52 characters" $name) -}}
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
{{- include "granary.checkOidc" . -}}
{{- include "granary.checkStores" . -}}
{{- include "granary.checkExtraFlags" . -}}
{{- include "granary.checkClusterSecret" . -}}
{{- end -}}

{{/* Refuses a setting in extraArgs or extraEnv that would override or defeat the chart's own. */}}
{{- define "granary.checkExtraFlags" -}}
{{- $own := list "config-file" "extra-host-names" "initial-cluster" "initial-cluster-state" "postgres" "read-replica" "secret" "secret-file" -}}
{{- range include "granary.args" . | fromYamlArray -}}
  {{- $own = append $own (splitList "=" . | first | trimPrefix "--") -}}
{{- end -}}
{{- $extra := include "granary.extraFlags" . | fromJsonArray -}}
{{- range $extra -}}
  {{- if has . $own -}}
    {{- fail (printf "extraArgs and extraEnv cannot set --%s, because it conflicts with the chart's own flags: see values.yaml" .) -}}
  {{- end -}}
{{- end -}}
{{- if and (has "force-new-cluster" $extra) (or (gt (int .Values.replicas) 1) (.Values.readReplicas).count) -}}
  {{- fail "--force-new-cluster needs replicas=1 and no read replicas: otherwise every member would become a cluster of its own" -}}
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
      {{- fail (printf "changing replicas from %s to %d does not change the Raft membership: run `etcdctl member add` or `member remove` first, and then set raft.confirmReplicas=%d. A member with named stores needs `granary store drain` before its removal" $installed.replicas $replicas $replicas) -}}
    {{- end -}}
    {{- if eq .Values.raft.initialClusterState "new" -}}
      {{- fail "replicas cannot change with raft.initialClusterState=new: the new pods could found a second cluster" -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
Refuses to start a rolling update that would stop the cluster. With podManagementPolicy Parallel, the StatefulSet controller deletes a pod
once all higher pods are updated and ready. It considers neither the lower pods nor the PodDisruptionBudget.
*/}}
{{- define "granary.checkRollout" -}}
{{- $name := include "granary.name" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $isChanged := ne (dig "metadata" "annotations" "checksum/pod" "" $set) (include "granary.podChecksum" .) -}}
{{- if and $isChanged (eq (dig "spec" "updateStrategy" "type" "" $set) "RollingUpdate") -}}
  {{- $partition := dig "spec" "updateStrategy" "rollingUpdate" "partition" 0 $set -}}
  {{- $patch := `{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null}}}` -}}
  {{- $members := min $set.spec.replicas .Values.replicas | int -}}
  {{- $needed := eq .Values.engine "raft" | ternary (add1 (div $members 2)) 1 -}}
  {{- $down := list -}}
  {{- range until $members -}}
    {{- $podName := printf "%s-%d" $name . -}}
    {{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName -}}
    {{- $isReady := false -}}
    {{- range dig "status" "conditions" list $pod -}}
      {{- $isReady = or $isReady (and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp)) -}}
    {{- end -}}
    {{- if not $isReady -}}
      {{- $down = append $down $podName -}}
    {{- else if and $down (ge . $partition) (lt (sub $members (add1 (len $down))) $needed) -}}
      {{- fail (printf "the upgrade would stop the cluster, because Kubernetes would replace %s while these pods are not ready: %s. Repair them first. Or run `kubectl --namespace %s patch statefulset %s --patch '%s'`, upgrade, and delete the pods yourself, starting with those" $podName (join ", " $down) $.Release.Namespace $name $patch) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- include "granary.checkValues" . -}}
{{- include "granary.checkChanges" . -}}
{{- $name := include "granary.name" . -}}
# What the volumes belong to, which upgrades are checked against. Like the volumes, it outlives the release.
# A member reads the Raft settings only with an empty volume. They are not in the pod template, so changing them restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-cluster
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  engine: {{ .Values.engine }}
  replicas: {{ int .Values.replicas | quote }}
  {{- if eq .Values.engine "postgres" }}
  schema: {{ toJson .Values.postgres.schema }}
  {{- else }}
  {{- $members := list }}
  {{- range until (int .Values.replicas) }}
    {{- $members = append $members (printf "%s-%d=https://%s-%d.%s:2380" $name . $name . (include "granary.peerDomain" $)) }}
  {{- end }}
  initialCluster: {{ join "," $members | quote }}
  {{- $state := .Values.raft.initialClusterState }}
  {{- if eq $state "auto" }}
    {{- /* An upgrade alone is no evidence of a cluster: it may be correcting an install whose pods never started. */}}
    {{- $installed := include "granary.installed" . | fromJson }}
    {{- $ready := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "status" "readyReplicas" 0 }}
    {{- $exists := and $installed (or $ready (eq $installed.initialClusterState "existing") (ne (int $installed.replicas) (int .Values.replicas))) }}
    {{- $state = empty $exists | ternary "new" "existing" }}
  {{- end }}
  initialClusterState: {{ $state }}
  {{- end }}

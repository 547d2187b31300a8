{{- include "granary.checkValues" . -}}
{{- include "granary.checkChanges" . -}}
{{- include "granary.checkSecretChange" . -}}
{{- include "granary.checkClosed" . -}}
{{- include "granary.checkRollout" . -}}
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
  readHosts: {{ include "granary.readHosts" . | quote }}
  initialCluster: {{ join "," $members | quote }}
  {{- $state := include "granary.clusterState" . }}
  # For the next upgrade, and for the pods of earlier charts.
  initialClusterState: {{ $state | default "new" }}
  {{- with $state }}
  fixedClusterState: {{ . }}
  {{- end }}
  {{- end }}

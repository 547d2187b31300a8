{{- if (.Values.readReplicas).count -}}
{{- $name := include "granary.name" . -}}
{{- $replica := dict "IsReadReplica" true "Values" .Values "Release" .Release "Chart" .Chart -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-read
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ int .Values.readReplicas.count }}
  podManagementPolicy: Parallel
  {{- if .Values.readReplicas.hostStores }}
  persistentVolumeClaimRetentionPolicy: { whenScaled: Retain, whenDeleted: Retain }
  {{- else }}
  # A replica's volume is only a copy, and that of a removed member would keep its successor from starting.
  persistentVolumeClaimRetentionPolicy: { whenScaled: Delete, whenDeleted: Delete }
  {{- end }}
  selector:
    matchLabels: {{- include "granary.memberLabels" $replica | nindent 6 }}
  template:
    {{- include "granary.pod" $replica | nindent 4 }}
  volumeClaimTemplates:
    - {{ include "granary.volumeClaim" . | indent 6 | trim }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-read
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
spec:
  selector: {{- include "granary.memberLabels" $replica | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
    {{- include "granary.storePorts" . }}
{{- end }}

{{- if .Values.podDisruptionBudget.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "granary.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ int .Values.podDisruptionBudget.maxUnavailable }}
  {{- if include "granary.readHosts" . | int }}
  # A store's quorum includes read replicas.
  selector: {{- include "granary.peerSelector" . | nindent 4 }}
  {{- else }}
  selector:
    matchLabels: {{- include "granary.memberLabels" . | nindent 6 }}
  {{- end }}
{{- end }}

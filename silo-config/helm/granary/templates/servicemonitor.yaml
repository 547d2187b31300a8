{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "granary.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ merge (dict) .Values.serviceMonitor.labels (include "granary.labels" . | fromYaml) | toJson }}
spec:
  # The headless Service, which also lists the members that are not ready.
  selector:
    matchLabels: {{- include "granary.memberLabels" . | nindent 6 }}
  endpoints:
    - port: metrics
      path: /metrics
      interval: {{ quote .Values.serviceMonitor.interval }}
      relabelings:
        # Granary's alerts expect one job for each cluster, whose name starts with granary.
        - { action: replace, targetLabel: job, replacement: granary/{{ .Release.Namespace }}/{{ .Release.Name }} }
{{- end }}

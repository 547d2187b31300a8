{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "granary.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
spec:
  podSelector: {{- include "granary.peerSelector" . | nindent 4 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 2380, protocol: TCP }]
      from:
        - podSelector: {{- include "granary.peerSelector" . | nindent 12 }}
    - ports: [{ port: 2379, protocol: TCP }]
      {{- with .Values.networkPolicy.clientsFrom }}
      from:
        # The members, and the Jobs.
        - podSelector:
            matchLabels: {{- include "granary.releaseLabels" $ | nindent 14 }}
        {{- range . }}
        - {{ toJson . }}
        {{- end }}
      {{- end }}
    {{- range .Values.stores }}
    {{- if .port }}
    - ports: [{ port: {{ int .port }}, protocol: TCP }]
      {{- with .clientsFrom | default $.Values.networkPolicy.clientsFrom }}
      from: {{ toJson . }}
      {{- end }}
    {{- end }}
    {{- end }}
    - ports: [{ port: 2381, protocol: TCP }]
      {{- with .Values.networkPolicy.metricsFrom }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}

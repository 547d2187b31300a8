# It has no permissions in Kubernetes. A cloud provider can bind a role for the backup's bucket to it.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "granary.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false

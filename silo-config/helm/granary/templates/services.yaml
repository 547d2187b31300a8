apiVersion: v1
kind: Service
metadata:
  name: {{ include "granary.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "granary.memberLabels" . | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
    {{- include "granary.storePorts" . }}
---
# A DNS name for each member. Members must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "granary.name" . }}-peers
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
    app.kubernetes.io/component: member
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  # Read replicas need names in this domain too, because the certificates are valid for it.
  selector: {{- include (empty (.Values.readReplicas).count | ternary "granary.memberLabels" "granary.releaseLabels") . | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
    {{- include "granary.storePorts" . }}
    - { name: peer, port: 2380, targetPort: peer }
    - { name: metrics, port: 2381, targetPort: metrics }

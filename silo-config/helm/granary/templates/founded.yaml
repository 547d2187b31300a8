{{- define "granary.foundedPod" -}}
{{- $name := include "granary.name" . -}}
metadata:
  labels: {{ merge (dict "app.kubernetes.io/component" "founded") (include "granary.releaseLabels" . | fromYaml) .Values.podLabels | toJson }}
  annotations: {{ toJson .Values.podAnnotations }}
spec:
  restartPolicy: Never
  serviceAccountName: {{ $name }}-founded
  {{- include "granary.podSettings" . | nindent 2 }}
  containers:
    - name: record-founding
      image: {{ printf "%s:%s" .Values.auth.image.repository .Values.auth.image.tag | quote }}
      imagePullPolicy: {{ .Values.auth.image.pullPolicy }}
      command: [sh, -c, {{ include "granary.literal" (.Files.Get "files/record-founding.sh") }}]
      env:
        - { name: NAMESPACE, value: {{ quote .Release.Namespace }} }
        - { name: NAME, value: {{ $name }} }
      resources: {{ toJson .Values.auth.resources }}
      securityContext: {{ toJson .Values.securityContext }}
      volumeMounts:
        - { name: api, mountPath: /etc/granary/api, readOnly: true }
  volumes:
    - name: api
      projected:
        sources:
          - serviceAccountToken: { path: token }
          - configMap: { name: kube-root-ca.crt }
{{- end -}}

{{- if eq .Values.engine "raft" -}}
{{- $name := print (include "granary.name" .) "-founded" -}}
# A Job records here that the cluster exists, so that members with lost volumes do not found an empty one.
# The chart sets no data, so an upgrade does not undo that.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
{{- if not (include "granary.clusterState" .) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ include "granary.name" . }}], verbs: [get] }
  - { apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}], verbs: [patch] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }} }
---
{{- $pod := include "granary.foundedPod" . }}
# Not a hook, because Helm would wait for it. A Job's template cannot change, so the name depends on it.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ trunc 56 $name }}-{{ sha256sum $pod | trunc 6 }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
spec:
  template:
    {{- $pod | nindent 4 }}
{{- end }}
{{- end }}

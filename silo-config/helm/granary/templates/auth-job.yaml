{{- if .Values.auth.enabled -}}
{{- $tls := .Values.tls.client -}}
{{- $usesSecret := include "granary.clientsUseSecret" . -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "granary.name" . }}-auth
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    # A Job that failed stays, with its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # The script waits for the cluster by itself, and fails only for a reason that a retry does not remove.
  backoffLimit: 1
  # Longer than Helm waits: a cluster that forms late must not stay open.
  activeDeadlineSeconds: 86400
  template:
    metadata:
      labels: {{ merge (dict "app.kubernetes.io/component" "auth") (include "granary.releaseLabels" . | fromYaml) .Values.podLabels | toJson }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      restartPolicy: Never
      {{- include "granary.podSettings" . | nindent 6 }}
      {{- if $usesSecret }}
      # curl needs a certificate instead of the secret.
      initContainers:
        - name: write-certificate
          image: {{ include "granary.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [certificate, /etc/granary/client/files, {{ include "granary.clusterSecretFlag" . }}]
          resources: {{- include "granary.commandResources" . | nindent 12 }}
          securityContext: {{ toJson .Values.securityContext }}
          volumeMounts:
            - { name: cluster-secret, mountPath: /etc/granary/cluster-secret, readOnly: true }
            - { name: client, mountPath: /etc/granary/client }
      {{- end }}
      containers:
        - name: enable-auth
          image: {{ printf "%s:%s" .Values.auth.image.repository .Values.auth.image.tag | quote }}
          imagePullPolicy: {{ .Values.auth.image.pullPolicy }}
          command: [sh, -c, {{ include "granary.literal" (.Files.Get "files/enable-auth.sh") }}]
          env:
            - name: ENDPOINT
              value: {{ include "granary.endpoint" . }}
            - name: ROOT_PASSWORD
              valueFrom: { secretKeyRef: { name: {{ quote .Values.auth.existingSecret }}, key: {{ quote .Values.auth.secretKey }} } }
            {{- with include "granary.oidcRuleCalls" . | trim }}
            - name: RULE_CALLS
              value: {{ include "granary.literal" . }}
            {{- end }}
            {{- if $usesSecret }}
            - { name: CA_FILE, value: /etc/granary/client/files/ca.pem }
            - { name: CERT_FILE, value: /etc/granary/client/files/cert.pem }
            - { name: KEY_FILE, value: /etc/granary/client/files/key.pem }
            {{- else if $tls.existingSecret }}
            - { name: CA_FILE, value: /etc/granary/ca/ca.crt }
            {{- end }}
            {{- if $tls.clientCertAuth }}
            - { name: CERT_FILE, value: /etc/granary/client/tls.crt }
            - { name: KEY_FILE, value: /etc/granary/client/tls.key }
            {{- end }}
          resources: {{ toJson .Values.auth.resources }}
          securityContext: {{ toJson .Values.securityContext }}
      {{- if $usesSecret }}
          volumeMounts:
            - { name: client, mountPath: /etc/granary/client, readOnly: true }
      volumes:
        - { name: cluster-secret, secret: {{ include "granary.clusterSecretSource" . }} }
        - { name: client, emptyDir: { medium: Memory } }
      {{- else if $tls.existingSecret }}
          volumeMounts:
            - { name: ca, mountPath: /etc/granary/ca, readOnly: true }
            {{- if $tls.clientCertAuth }}
            - { name: client, mountPath: /etc/granary/client, readOnly: true }
            {{- end }}
      volumes:
        # Not the server's key. The Secret of a certificate from a public CA has no ca.crt.
        - { name: ca, secret: { secretName: {{ quote $tls.existingSecret }}, optional: true, items: [{ key: ca.crt, path: ca.crt }] } }
        {{- if $tls.clientCertAuth }}
        - { name: client, secret: { secretName: {{ quote .Values.auth.clientCertSecret }} } }
        {{- end }}
      {{- end }}
{{- end }}

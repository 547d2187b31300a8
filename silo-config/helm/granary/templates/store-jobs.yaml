{{- $tls := .Values.tls.client -}}
{{- $auth := .Values.auth -}}
{{- $usesSecret := include "granary.clientsUseSecret" . -}}
{{- $hosts := add .Values.replicas (include "granary.readHosts" .) -}}
{{- range $name, $store := .Values.stores }}
{{- $secrets := dict }}
{{- if $tls.existingSecret }}
  {{- $_ := set $secrets "ca" (dict "secretName" $tls.existingSecret "optional" true "items" (list (dict "key" "ca.crt" "path" "ca.crt"))) }}
{{- end }}
{{- if $tls.clientCertAuth }}
  {{- $_ := set $secrets "client" (dict "secretName" $auth.clientCertSecret) }}
{{- end }}
{{- if $usesSecret }}
  {{- $_ := set $secrets "cluster-secret" (include "granary.clusterSecretSource" $ | fromJson) }}
{{- end }}
{{- range $volume, $password := dict "root" $auth "store-root" .rootPassword }}
  {{- if ($password).existingSecret }}
    {{- $item := dict "key" (.secretKey | default "password") "path" "password" }}
    {{- $_ := set $secrets $volume (dict "secretName" .existingSecret "items" (list $item)) }}
  {{- end }}
{{- end }}
{{- with .trustedCa }}
  {{- $item := dict "key" (.secretKey | default "ca.crt") "path" "ca.crt" }}
  {{- $_ := set $secrets "store-ca" (dict "secretName" .existingSecret "items" (list $item)) }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # The port or a hash identifies the store, whose name may be too long.
  name: {{ include "granary.name" $ }}-{{ if .port }}port{{ int .port }}{{ else }}s{{ sha256sum $name | trunc 8 }}{{ end }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "granary.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    # After the Job that enables authentication.
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # The command waits for the cluster by itself.
  backoffLimit: 1
  activeDeadlineSeconds: 3600
  template:
    metadata:
      labels: {{ merge (dict "app.kubernetes.io/component" "store") (include "granary.releaseLabels" $ | fromYaml) $.Values.podLabels | toJson }}
      {{- with $.Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      restartPolicy: Never
      {{- include "granary.podSettings" $ | nindent 6 }}
      containers:
        - name: declare-store
          image: {{ include "granary.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args:
            - store
            - create
            - {{ quote $name }}
            - --or-set
            - --retry-for=15m
            - --endpoints={{ include "granary.endpoint" $ }}
            - --port={{ int .port }}
            {{- if or .replicas (ge $hosts 3) }}
            # Without a number, the store would get only the members that have started so far.
            - --replicas={{ .replicas | default 3 | int }}
            {{- end }}
            - --quota-backend-bytes={{ .quotaBackendBytes | default $.Values.quotaBackendBytes }}
            - --auto-compaction-retention={{ .autoCompactionRetention | default $.Values.autoCompactionRetention }}
            {{- if hasKey . "maxRate" }}
            - --max-rate={{ int .maxRate }}
            {{- end }}
            {{- if hasKey . "maxByteRate" }}
            - --max-byte-rate={{ .maxByteRate }}
            {{- end }}
            {{- if hasKey . "advertiseClientUrls" }}
            - --advertise-client-urls
            - {{ join "," .advertiseClientUrls | quote }}
            {{- end }}
            {{- if .trustedCa }}
            - --trusted-ca-file=/etc/granary/store-ca/ca.crt
            {{- end }}
            {{- range .allowClients }}
            - {{ include "granary.literal" (print "--allow-client=" .) }}
            {{- end }}
            {{- if .rootPassword }}
            - --root-password-file=/etc/granary/store-root/password
            {{- end }}
            {{- if $auth.enabled }}
            - --user=root
            - --password-file=/etc/granary/root/password
            {{- end }}
            {{- if $usesSecret }}
            - {{ include "granary.clusterSecretFlag" $ }}
            {{- end }}
            {{- if $tls.clientCertAuth }}
            - --cert=/etc/granary/client/tls.crt
            - --key=/etc/granary/client/tls.key
            {{- end }}
          {{- if $tls.existingSecret }}
          env:
            # Unlike --cacert, this file may be missing, as it is with a certificate from a public CA.
            - { name: SSL_CERT_FILE, value: /etc/granary/ca/ca.crt }
            - { name: SSL_CERT_DIR, value: /etc/ssl/certs }
          {{- end }}
          resources: {{- include "granary.commandResources" $ | nindent 12 }}
          securityContext: {{ toJson $.Values.securityContext }}
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            {{- range $volume, $_ := $secrets }}
            - { name: {{ $volume }}, mountPath: /etc/granary/{{ $volume }}, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- range $volume, $secret := $secrets }}
        - { name: {{ $volume }}, secret: {{ toJson $secret }} }
        {{- end }}
{{- end }}

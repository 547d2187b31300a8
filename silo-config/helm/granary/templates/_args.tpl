{{/* The flags that the chart sets, as a YAML list. */}}
{{- define "granary.args" -}}
{{- $domain := include "granary.peerDomain" . -}}
{{- $scheme := include "granary.clientScheme" . -}}
{{- /* [::] accepts IPv4 and IPv6. Granary adds the brackets if POD_IP is an IPv6 address. */ -}}
{{- $address := .Values.listenOnPodIP | ternary "$(POD_IP)" "[::]" -}}
- --engine={{ .Values.engine }}
- --name=$(POD_NAME)
{{- if .IsReadReplica }}
- --read-replica
{{- end }}
# The root of a volume may contain other files, such as lost+found.
- --data-dir=/data/member
- --listen-client-urls={{ $scheme }}://{{ $address }}:2379
- --advertise-client-urls={{ $scheme }}://$(POD_NAME).{{ $domain }}:2379
{{- with include "granary.storeUrl" . }}
- --advertise-store-urls={{ . }}
{{- end }}
- --listen-peer-urls=https://{{ $address }}:2380
# Probes and Prometheus have no client certificate, so they get a port without TLS.
- --listen-metrics-urls=http://{{ $address }}:2381
{{- if eq .Values.engine "raft" }}
- --initial-advertise-peer-urls=https://$(POD_NAME).{{ $domain }}:2380
{{- else }}
# On this engine a member does not wait for its DNS name.
- --initial-advertise-peer-urls=https://$(POD_IP):2380
- {{ include "granary.literal" (print "--postgres-schema=" .Values.postgres.schema) }}
{{- end }}
{{- if .Values.tls.client.existingSecret }}
- --cert-file=/etc/granary/client-tls/tls.crt
- --key-file=/etc/granary/client-tls/tls.key
{{- end }}
{{- if .Values.tls.client.clientCertAuth }}
- --trusted-ca-file=/etc/granary/client-tls/ca.crt
- --client-cert-auth
{{- end }}
{{- if include "granary.clusterSecret" . }}
- {{ include "granary.clusterSecretFlag" . }}
{{- else if include "granary.peerSecret" . }}
- --peer-cert-file=/etc/granary/peer-tls/tls.crt
- --peer-key-file=/etc/granary/peer-tls/tls.key
- --peer-trusted-ca-file=/etc/granary/peer-tls/ca.crt
- --peer-client-cert-auth
# All members share one certificate. Requiring a name of it keeps out the CA's other certificates, and needs no pod address in it.
- --peer-cert-allowed-hostname={{ include "granary.name" . }}-0.{{ $domain }}
{{- else }}
- --peer-auto-tls
{{- end }}
{{- with .Values.backup }}
{{- if .url }}
- {{ include "granary.literal" (print "--backup-url=" .url) }}
- --backup-interval={{ .interval }}
- --backup-base-interval={{ .baseInterval }}
- --backup-retention={{ .retention }}
{{- end }}
{{- if .encryption.existingSecret }}
- --backup-key-file=/etc/granary/backup-key/key
{{- end }}
{{- end }}
{{- include "granary.oidcArgs" . }}
- --auto-compaction-retention={{ .Values.autoCompactionRetention }}
- --quota-backend-bytes={{ .Values.quotaBackendBytes }}
- --log-level={{ .Values.logLevel }}
- --log-format={{ .Values.logFormat }}
{{- end -}}

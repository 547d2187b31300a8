{{- $name := include "granary.generatedPeerSecret" . -}}
{{- if eq $name (include "granary.peerSecret" .) -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "granary.labels" . | nindent 4 }}
type: kubernetes.io/tls
{{- with (lookup "v1" "Secret" .Release.Namespace $name).data }}
data: {{ toJson . }}
{{- else }}
{{- /* The CA's key is discarded, so no other certificate is ever accepted. Nothing renews this one, so it must not expire. */}}
{{- $days := 36500 }}
{{- $ca := genCA "granary-peer-ca" $days }}
{{- $certificate := genSignedCert "granary-peer" nil (list (print "*." (include "granary.peerDomain" .))) $days $ca }}
data:
  ca.crt: {{ b64enc $ca.Cert }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
{{- end }}
{{- end }}

{{/* The name of the StatefulSet and of the client Service. It has no override, because a new name would mean new, empty volumes. */}}
{{- define "granary.name" -}}
{{- contains "granary" .Release.Name | ternary .Release.Name (printf "%s-granary" .Release.Name) -}}
{{- end -}}

{{/* The domain under which each pod has its name. */}}
{{- define "granary.peerDomain" -}}
{{- include "granary.name" . }}-peers.{{ .Release.Namespace }}.svc
{{- end -}}

{{- define "granary.clientScheme" -}}
{{- empty .Values.tls.client.existingSecret | ternary "http" "https" -}}
{{- end -}}

{{- define "granary.endpoint" -}}
{{- include "granary.clientScheme" . }}://{{ include "granary.name" . }}.{{ .Release.Namespace }}.svc:2379
{{- end -}}

{{- define "granary.releaseLabels" -}}
app.kubernetes.io/name: granary
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "granary.memberLabels" -}}
{{ include "granary.releaseLabels" . }}
app.kubernetes.io/component: member
{{- end -}}

{{- define "granary.labels" -}}
{{ include "granary.releaseLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | replace "+" "_" | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | quote }}
{{- end -}}

{{/* Text for a container's args or env. The kubelet expands $(NAME) there, and reduces $$ to $. */}}
{{- define "granary.literal" -}}
{{- replace "$" "$$" . | toJson -}}
{{- end -}}

{{/* The fields that the pods of the members and of the Job have in common. */}}
{{- define "granary.podSettings" -}}
automountServiceAccountToken: false
# The variables for a Service named granary or etcd would have the prefixes of the server's settings.
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end -}}

{{- define "granary.affinity" -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "granary.memberLabels" . | fromYaml)) -}}
{{- $affinity := deepCopy .Values.affinity -}}
{{- if hasKey $affinity "podAntiAffinity" -}}
{{- else if eq .Values.podAntiAffinity "required" -}}
  {{- $_ := set $affinity "podAntiAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term)) -}}
{{- else if eq .Values.podAntiAffinity "preferred" -}}
  {{- $_ := set $affinity "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term))) -}}
{{- end -}}
{{- toJson $affinity -}}
{{- end -}}

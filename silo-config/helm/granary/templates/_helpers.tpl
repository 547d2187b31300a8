{{/* The name of the StatefulSet and of the client Service. It has no override, because a new name would mean new, empty volumes. */}}
{{- define "granary.name" -}}
{{- contains "granary" .Release.Name | ternary .Release.Name (printf "%s-granary" .Release.Name) -}}
{{- end -}}

{{/* The domain under which each pod has its name. */}}
{{- define "granary.peerDomain" -}}
{{- include "granary.name" . }}-peers.{{ .Release.Namespace }}.svc
{{- end -}}

{{- define "granary.image" -}}
{{- printf "%s:%s" .Values.image.repository (.Values.image.tag | default (replace "+" "_" .Chart.AppVersion)) | quote -}}
{{- end -}}

{{- define "granary.clientScheme" -}}
{{- or .Values.tls.client.existingSecret (include "granary.clusterSecret" .) | empty | ternary "http" "https" -}}
{{- end -}}

{{- define "granary.endpoint" -}}
{{- include "granary.clientScheme" . }}://{{ include "granary.name" . }}.{{ .Release.Namespace }}.svc:2379
{{- end -}}

{{- define "granary.releaseLabels" -}}
app.kubernetes.io/name: granary
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* read-replicas.yaml sets IsReadReplica in the context of the templates that it shares with the voters. */}}
{{- define "granary.memberLabels" -}}
{{ include "granary.releaseLabels" . }}
app.kubernetes.io/component: {{ empty .IsReadReplica | ternary "member" "read-replica" }}
{{- end -}}

{{/* A label selector of the voters and the read replicas. */}}
{{- define "granary.peerSelector" -}}
matchLabels: {{- include "granary.releaseLabels" . | nindent 2 }}
matchExpressions:
  - { key: app.kubernetes.io/component, operator: In, values: [member, read-replica] }
{{- end -}}

{{- define "granary.volumeClaim" -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.persistence.storageClass }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: { storage: {{ quote .Values.persistence.size }} }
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

{{/* The resources of a container that runs a granary command. */}}
{{- define "granary.commandResources" -}}
requests: { cpu: 10m, memory: 64Mi }
limits: { memory: 256Mi }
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

{{/* new or existing, if the values or the installed objects determine it. Otherwise it is empty, and founded.yaml applies. */}}
{{- define "granary.clusterState" -}}
{{- if ne .Values.raft.initialClusterState "auto" -}}
  {{- .Values.raft.initialClusterState -}}
{{- else -}}
  {{- /* An upgrade alone is no evidence of a cluster: it may be correcting an install whose pods never started. */ -}}
  {{- $installed := include "granary.installed" . | fromJson -}}
  {{- $ready := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "granary.name" .) | dig "status" "readyReplicas" 0 -}}
  {{- if and $installed (or $ready (eq $installed.initialClusterState "existing") (ne (int $installed.replicas) (int .Values.replicas))) -}}
    existing
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* The names of the flags that extraArgs and extraEnv set, as a JSON list. */}}
{{- define "granary.extraFlags" -}}
{{- $extra := list -}}
{{- range .Values.extraArgs -}}
  {{- $extra = append $extra (splitList "=" . | first | trimPrefix "--") -}}
{{- end -}}
{{- range .Values.extraEnv -}}
  {{- if regexMatch "^(ETCD|GRANARY)_" .name -}}
    {{- $extra = append $extra (splitList "_" .name | rest | join "-" | lower) -}}
  {{- end -}}
{{- end -}}
{{- toJson $extra -}}
{{- end -}}

{{- define "granary.generatedPeerSecret" -}}
{{- include "granary.name" . }}-generated-peer-tls
{{- end -}}

{{/*
The Secret with the members' certificate, or nothing. Members with it and without it cannot connect to each other, so only an install
generates it. `helm template` does not: it takes every release for a new one, and would replace the CA at each run.
*/}}
{{- define "granary.peerSecret" -}}
{{- if .Values.tls.peer.existingSecret -}}
  {{- .Values.tls.peer.existingSecret -}}
{{- else if and (eq .Values.engine "raft") (not (include "granary.clusterSecret" .)) -}}
  {{- $secret := include "granary.generatedPeerSecret" . -}}
  {{- $namespace := .Release.Namespace -}}
  {{- $set := lookup "apps/v1" "StatefulSet" $namespace (include "granary.name" .) -}}
  {{- $hasOwnFlags := include "granary.extraFlags" . | contains "\"peer-" -}}
  {{- /* With a connection to Kubernetes, even an empty list is an object. */ -}}
  {{- $isNew := and .Release.IsInstall (not $set) (not $hasOwnFlags) (lookup "apps/v1" "StatefulSet" $namespace "") -}}
  {{- if or $isNew (lookup "v1" "Secret" $namespace $secret) -}}
    {{- $secret -}}
  {{- else if dig "spec" "template" "spec" "volumes" list $set | toJson | contains (quote $secret) -}}
    {{- fail (printf "the members' Secret %s is missing: restore it from `helm get manifest`, or uninstall and install the release, which keeps the volumes" $secret) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

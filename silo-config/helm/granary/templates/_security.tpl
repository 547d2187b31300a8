{{/* What protects the ports. The values lack clusterSecret after `helm upgrade --reuse-values` from a chart without it. */}}

{{/* The name of the Secret with the cluster secret, or nothing. */}}
{{- define "granary.clusterSecret" -}}
{{- (.Values.clusterSecret).existingSecret | default "" -}}
{{- end -}}

{{/* The source of the volume cluster-secret, as JSON. It is mounted at /etc/granary/cluster-secret. */}}
{{- define "granary.clusterSecretSource" -}}
{{- $item := dict "key" (.Values.clusterSecret.secretKey | default "secret") "path" "secret" -}}
{{- dict "secretName" (include "granary.clusterSecret" .) "items" (list $item) | toJson -}}
{{- end -}}

{{- define "granary.clusterSecretFlag" -}}
--secret-file=/etc/granary/cluster-secret/secret
{{- end -}}

{{/* Not empty if the cluster secret also covers the client port. */}}
{{- define "granary.clientsUseSecret" -}}
{{- if not .Values.tls.client.existingSecret -}}
  {{- include "granary.clusterSecret" . -}}
{{- end -}}
{{- end -}}

{{/* Not empty if the client port admits only verified certificates. */}}
{{- define "granary.verifiesClients" -}}
{{- if or .Values.tls.client.clientCertAuth (include "granary.clientsUseSecret" .) -}}
  true
{{- end -}}
{{- end -}}

{{/* Not empty if the peer port admits only verified certificates. On PostgreSQL, the members register theirs in the database. */}}
{{- define "granary.verifiesPeers" -}}
{{- $extra := include "granary.extraFlags" . | fromJsonArray -}}
{{- $hasOwnCa := and (has "peer-cert-file" $extra) (has "peer-trusted-ca-file" $extra) -}}
{{- $isRegistered := and (eq .Values.engine "postgres") (not (has "peer-cert-file" $extra)) -}}
{{- if or (include "granary.clusterSecret" .) (include "granary.peerSecret" .) $hasOwnCa $isRegistered -}}
  true
{{- end -}}
{{- end -}}

{{/*
The names under which clients reach a pod, besides its advertised one. NAME.NAMESPACE is left out: in a namespace such as shop or dev it is
also a public domain, whose owner could serve a web page under it.
*/}}
{{- define "granary.hostNames" -}}
{{- $service := print (include "granary.name" .) (empty .IsReadReplica | ternary "" "-read") -}}
{{- $domain := include "granary.peerDomain" . -}}
{{- $names := list "$(POD_IP)" $service (printf "$(POD_NAME).%s.cluster.local" $domain) -}}
{{- range list (printf "%s.%s.svc" $service .Release.Namespace) $domain -}}
  {{- $names = concat $names (list . (print . ".cluster.local")) -}}
{{- end -}}
{{- concat $names (.Values.service.extraHostNames | default list) | join "," -}}
{{- end -}}

{{/* Refuses the settings with which a server would not start beside the cluster secret. */}}
{{- define "granary.checkClusterSecret" -}}
{{- if include "granary.clusterSecret" . -}}
  {{- if .Values.tls.peer.existingSecret -}}
    {{- fail "clusterSecret.existingSecret replaces tls.peer.existingSecret: remove one of them" -}}
  {{- end -}}
  {{- $peerFlags := "peer-.*|listen-orleans-url" -}}
  {{- $clientFlags := "|auto-tls|cert-file|key-file|client-cert-auth|trusted-ca-file|client-crl-file" -}}
  {{- $replaced := printf "^(%s%s)$" $peerFlags (empty (include "granary.clientsUseSecret" .) | ternary "" $clientFlags) -}}
  {{- range include "granary.extraFlags" . | fromJsonArray -}}
    {{- if regexMatch $replaced . -}}
      {{- fail (printf "extraArgs and extraEnv cannot set --%s with clusterSecret.existingSecret: remove it, or use the values under tls instead of the secret" .) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Refuses a port that admits strangers. It cannot exempt an upgrade, because `helm template` takes every release for a new one. */}}
{{- define "granary.checkClosed" -}}
{{- $verifiesPeers := include "granary.verifiesPeers" . -}}
{{- if and .Values.auth.enabled (.Values.readReplicas).count (not $verifiesPeers) -}}
  {{- fail "with auth.enabled, read replicas need a verified certificate: set clusterSecret.existingSecret or tls.peer.existingSecret, or readReplicas.count=0. A running release must be installed again to get either Secret" -}}
{{- end -}}
{{- if not .Values.trustedNetwork -}}
  {{- $secret := printf "For a new release, run `kubectl --namespace %s create secret generic granary-secret --from-literal=secret=$(openssl rand -hex 32)` and set clusterSecret.existingSecret=granary-secret" .Release.Namespace -}}
  {{- $trust := "To upgrade a running release as it is, or if only trusted programs can reach the pods, set trustedNetwork=true" -}}
  {{- $verifiesClients := include "granary.verifiesClients" . -}}
  {{- if not $verifiesPeers -}}
    {{- fail (printf "anyone who reaches the peer port would have full access. %s, or set tls.peer.existingSecret. %s" $secret $trust) -}}
  {{- else if and (not $verifiesClients) (not .Values.tls.client.existingSecret) -}}
    {{- fail (printf "the client port would have no TLS. %s, or set tls.client.existingSecret with tls.client.clientCertAuth or auth.enabled. %s" $secret $trust) -}}
  {{- else if and (not $verifiesClients) (not .Values.auth.enabled) -}}
    {{- fail (printf "anyone who reaches the client port would have full access. With tls.client.existingSecret, set tls.client.clientCertAuth or auth.enabled. %s" $trust) -}}
  {{- end -}}
  {{- range $name, $store := .Values.stores -}}
    {{- if not (or $verifiesClients .rootPassword .trustedCa) -}}
      {{- fail (printf "anyone who reaches stores.%s would have full access to it. Set its rootPassword or trustedCa. %s" $name $trust) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* Refuses a rolling update between members with and without the cluster secret, which cannot connect to each other. */}}
{{- define "granary.checkSecretChange" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "granary.name" .) -}}
  {{- $hadSecret := toJson .spec.template.spec.containers | contains (include "granary.clusterSecretFlag" $) -}}
  {{- if eq $hadSecret (empty (include "granary.clusterSecret" $)) -}}
    {{- fail "a rolling update cannot add or remove clusterSecret.existingSecret, because members with and without it cannot connect: run `helm uninstall`, which keeps the volumes, wait for the pods to stop, and install again" -}}
  {{- end -}}
{{- end -}}
{{- end -}}

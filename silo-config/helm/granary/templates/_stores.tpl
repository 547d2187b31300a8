{{/* The stores' ports, for a Service. The pods do not list them, so declaring a store restarts no member. */}}
{{- define "granary.storePorts" -}}
{{- range .Values.stores }}
{{- if .port }}
    - { name: store-{{ int .port }}, port: {{ int .port }} }
{{- end }}
{{- end }}
{{- end -}}

{{/* The pattern of the stores' URLs; empty without routing by server name. */}}
{{- define "granary.storeUrl" -}}
{{- with (.Values.storeRouting).domain -}}
https://{store}.{{ . }}:{{ $.Values.storeRouting.port | default 2379 | int }}
{{- end -}}
{{- end -}}

{{/* The number of read replicas that host stores. */}}
{{- define "granary.readHosts" -}}
{{- and (.Values.readReplicas).hostStores .Values.readReplicas.count | default 0 | int -}}
{{- end -}}

{{/* Refuses declarations that the server would refuse later, and the removal of read replicas that may hold data. */}}
{{- define "granary.checkStores" -}}
{{- $readHosts := include "granary.readHosts" . | int -}}
{{- $verifiesClients := include "granary.verifiesClients" . -}}
{{- $namesClients := .Values.tls.client.clientCertAuth -}}
{{- $storeUrl := include "granary.storeUrl" . -}}
{{- $selectsByName := or $storeUrl (has "advertise-store-urls" (include "granary.extraFlags" . | fromJsonArray)) -}}
{{- if and $storeUrl (or (ne .Values.engine "raft") (not .Values.tls.client.existingSecret)) -}}
  {{- fail (printf "storeRouting needs engine=raft, and a tls.client.existingSecret that is valid for *.%s" .Values.storeRouting.domain) -}}
{{- end -}}
{{- $owners := dict "2379" "the default store" "2380" "the peers" "2381" "the metrics" -}}
{{- range $name, $store := .Values.stores -}}
  {{- $port := int .port | toString -}}
  {{- if ne $.Values.engine "raft" -}}
    {{- fail "stores needs engine=raft" -}}
  {{- else if eq $name "default" -}}
    {{- fail "stores.default: that name is reserved for the default store" -}}
  {{- else if and (not .port) (not $selectsByName) -}}
    {{- fail (printf "stores.%s needs a port, or storeRouting.domain" $name) -}}
  {{- else if and (not .port) .clientsFrom -}}
    {{- fail (printf "stores.%s.clientsFrom needs a port: a NetworkPolicy cannot tell server names apart" $name) -}}
  {{- else if and .trustedCa (not $.Values.tls.client.existingSecret) -}}
    {{- fail (printf "stores.%s.trustedCa needs tls.client.existingSecret" $name) -}}
  {{- else if and .port (hasKey $owners $port) -}}
    {{- fail (printf "stores.%s.port: %s is the port of %s, so choose another" $name $port (get $owners $port)) -}}
  {{- else if gt (int .replicas) (add $.Values.replicas $readHosts) -}}
    {{- fail (printf "stores.%s.replicas exceeds the number of members that host stores" $name) -}}
  {{- else if and (or $.Values.auth.enabled $verifiesClients) (not .allowClients) (not .rootPassword) (not .trustedCa) -}}
    {{- fail (printf "stores.%s would be open to all clients: set its trustedCa, rootPassword or allowClients, which may be [\"*\"]" $name) -}}
  {{- else if and (without (.allowClients | default list) "*") (not $namesClients) (not .trustedCa) -}}
    {{- fail (printf "stores.%s.allowClients needs tls.client.clientCertAuth, or its trustedCa" $name) -}}
  {{- else if and $selectsByName .clientsFrom (not .rootPassword) (not .trustedCa) (has "*" (.allowClients | default (list "*"))) -}}
    {{- fail (printf "stores.%s.clientsFrom covers only its port, but --advertise-store-urls also serves it on 2379: set its rootPassword or allowClients" $name) -}}
  {{- else if and $namesClients (not $.Values.auth.clientCertSecret) -}}
    {{- fail "stores with tls.client.clientCertAuth needs auth.clientCertSecret, a client certificate for the Jobs that create them" -}}
  {{- end -}}
  {{- $_ := set $owners $port $name -}}
{{- end -}}
{{- $confirmed := dig "confirmStoreHosts" -1 (.Values.readReplicas | default dict) | int -}}
{{- if and (ge $confirmed 0) (lt $confirmed $readHosts) -}}
  {{- fail "readReplicas.confirmStoreHosts is below the count, and would confirm a later removal in advance: set it to -1" -}}
{{- end -}}
{{- $before := (include "granary.installed" . | fromJson).readHosts | int -}}
{{- if and (lt $readHosts $before) (ne $confirmed $readHosts) -}}
  {{- fail (printf "the read replicas from %s-read-%d on may hold named stores: run `granary store drain` for each, and then set readReplicas.confirmStoreHosts=%d" (include "granary.name" .) $readHosts $readHosts) -}}
{{- end -}}
{{- end -}}

{{/* The stores' ports, for a Service. The pods do not list them, so declaring a store restarts no member. */}}
{{- define "granary.storePorts" -}}
{{- range .Values.stores }}
    - { name: store-{{ int .port }}, port: {{ int .port }} }
{{- end }}
{{- end -}}

{{/* The number of read replicas that host stores. */}}
{{- define "granary.readHosts" -}}
{{- and (.Values.readReplicas).hostStores .Values.readReplicas.count | default 0 | int -}}
{{- end -}}

{{/* Refuses declarations that the server would refuse later, and the removal of read replicas that may hold data. */}}
{{- define "granary.checkStores" -}}
{{- $readHosts := include "granary.readHosts" . | int -}}
{{- $verifiesClients := .Values.tls.client.clientCertAuth -}}
{{- $selectsByName := has "advertise-store-urls" (include "granary.extraFlags" . | fromJsonArray) -}}
{{- $owners := dict "2379" "the default store" "2380" "the peers" "2381" "the metrics" -}}
{{- range $name, $store := .Values.stores -}}
  {{- $port := int .port | toString -}}
  {{- if ne $.Values.engine "raft" -}}
    {{- fail "stores needs engine=raft" -}}
  {{- else if eq $name "default" -}}
    {{- fail "stores.default: that name is reserved for the default store" -}}
  {{- else if hasKey $owners $port -}}
    {{- fail (printf "stores.%s.port: %s is the port of %s, so choose another" $name $port (get $owners $port)) -}}
  {{- else if gt (int .replicas) (add $.Values.replicas $readHosts) -}}
    {{- fail (printf "stores.%s.replicas exceeds the number of members that host stores" $name) -}}
  {{- else if and (or $.Values.auth.enabled $verifiesClients) (not .allowClients) (not .rootPassword) -}}
    {{- fail (printf "stores.%s would be open to all clients: set its rootPassword or allowClients, which may be [\"*\"]" $name) -}}
  {{- else if and (without (.allowClients | default list) "*") (not $verifiesClients) -}}
    {{- fail (printf "stores.%s.allowClients needs tls.client.clientCertAuth" $name) -}}
  {{- else if and $selectsByName .clientsFrom (not .rootPassword) (has "*" (.allowClients | default (list "*"))) -}}
    {{- fail (printf "stores.%s.clientsFrom covers only its port, but --advertise-store-urls also serves it on 2379: set its rootPassword or allowClients" $name) -}}
  {{- else if and $verifiesClients (not $.Values.auth.clientCertSecret) -}}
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

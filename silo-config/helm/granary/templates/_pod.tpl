{{/* The pod template of the members. */}}
{{- define "granary.pod" -}}
{{- $name := include "granary.name" . -}}
{{- $peerSecret := include "granary.peerSecret" . -}}
{{- $oidcVolumes := include "granary.oidcVolumes" . | fromYamlArray -}}
{{- $hostsNoStores := and .IsReadReplica (not .Values.readReplicas.hostStores) -}}
metadata:
  labels: {{ merge (include "granary.memberLabels" . | fromYaml) .Values.podLabels | toJson }}
  {{- with .Values.podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  serviceAccountName: {{ $name }}
  # The server exits by itself after 20 seconds.
  terminationGracePeriodSeconds: 25
  {{- include "granary.podSettings" . | nindent 2 }}
  affinity: {{ include "granary.affinity" . }}
  {{- with .Values.topologySpreadConstraints }}
  topologySpreadConstraints:
    {{- range . }}
    - {{ hasKey . "labelSelector" | ternary . (merge (dict "labelSelector" (dict "matchLabels" (include "granary.memberLabels" $ | fromYaml))) .) | toJson }}
    {{- end }}
  {{- end }}
  containers:
    - name: granary
      image: {{ include "granary.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        {{- include "granary.args" . | nindent 8 }}
        {{- range .Values.extraArgs }}
        {{- if not (and $hostsNoStores (hasPrefix "--max-stores=" .)) }}
        - {{ include "granary.literal" . }}
        {{- end }}
        {{- end }}
      {{- if eq .Values.engine "raft" }}
      # ETCD_INITIAL_CLUSTER_STATE comes from here, unless fixedClusterState exists. With neither, the member may found a cluster.
      envFrom:
        - configMapRef: { name: {{ $name }}-founded, optional: true }
      {{- end }}
      env:
        - name: POD_NAME
          valueFrom: { fieldRef: { fieldPath: metadata.name } }
        - name: POD_IP
          valueFrom: { fieldRef: { fieldPath: status.podIP } }
        # An image without this setting would refuse the flag, but ignores the variable.
        - name: GRANARY_EXTRA_HOST_NAMES
          value: {{ include "granary.hostNames" . | quote }}
        {{- if eq .Values.engine "raft" }}
        - name: ETCD_INITIAL_CLUSTER
          valueFrom: { configMapKeyRef: { name: {{ $name }}-cluster, key: initialCluster } }
        - name: ETCD_INITIAL_CLUSTER_STATE
          valueFrom: { configMapKeyRef: { name: {{ $name }}-cluster, key: fixedClusterState, optional: true } }
        {{- if not (has "initial-cluster-wait" (include "granary.extraFlags" . | fromJsonArray)) }}
        # A pod with an empty volume founds no cluster while another, which may have the data, is down.
        - name: GRANARY_INITIAL_CLUSTER_WAIT
          value: forever
        {{- end }}
        {{- if and .Values.zoneFrom (not (has "zone" (include "granary.extraFlags" . | fromJsonArray))) }}
        # Empty if the pod lacks the field. An image without zones would refuse the flag, but ignores the variable.
        - name: GRANARY_ZONE
          valueFrom: { fieldRef: { fieldPath: {{ quote .Values.zoneFrom }} } }
        {{- end }}
        {{- else }}
        - name: GRANARY_POSTGRES
          valueFrom: { secretKeyRef: { name: {{ quote .Values.postgres.existingSecret }}, key: {{ quote .Values.postgres.secretKey }} } }
        {{- end }}
        {{- with .Values.backup.s3.region }}
        - name: AWS_REGION
          value: {{ include "granary.literal" . }}
        {{- end }}
        {{- with .Values.backup.s3.existingSecret }}
        - name: AWS_ACCESS_KEY_ID
          valueFrom: { secretKeyRef: { name: {{ quote . }}, key: AWS_ACCESS_KEY_ID } }
        - name: AWS_SECRET_ACCESS_KEY
          valueFrom: { secretKeyRef: { name: {{ quote . }}, key: AWS_SECRET_ACCESS_KEY } }
        {{- end }}
        {{- range .Values.extraEnv }}
        {{- if not (and $hostsNoStores (eq .name "GRANARY_MAX_STORES")) }}
        - name: {{ quote .name }}
          {{- if .valueFrom }}
          valueFrom: {{ toJson .valueFrom }}
          {{- else }}
          value: {{ include "granary.literal" .value }}
          {{- end }}
        {{- end }}
        {{- end }}
        {{- if $hostsNoStores }}
        # This pod's volume is deleted with it. An image without named stores would refuse the flag, but ignores the variable.
        - { name: GRANARY_MAX_STORES, value: "0" }
        {{- end }}
      ports:
        - { name: client, containerPort: 2379 }
        - { name: peer, containerPort: 2380 }
        - { name: metrics, containerPort: 2381 }
      startupProbe:
        httpGet: { path: /livez, port: metrics }
        {{- toYaml .Values.startupProbe | nindent 8 }}
      livenessProbe:
        {{- if eq .Values.engine "raft" }}
        # The other ports are closed while a member restarts within its process.
        tcpSocket: { port: peer }
        {{- else }}
        httpGet: { path: /livez, port: metrics }
        {{- end }}
        {{- toYaml .Values.livenessProbe | nindent 8 }}
      readinessProbe:
        # Reads are served even while the CORRUPT alarm is active.
        httpGet: { path: "/readyz?exclude=data_corruption", port: metrics }
        {{- toYaml .Values.readinessProbe | nindent 8 }}
      resources: {{ and .IsReadReplica (.Values.readReplicas).resources | default .Values.resources | toJson }}
      securityContext: {{ toJson .Values.securityContext }}
      volumeMounts:
        - { name: data, mountPath: /data }
        - { name: tmp, mountPath: /tmp }
        {{- if .Values.tls.client.existingSecret }}
        - { name: client-tls, mountPath: /etc/granary/client-tls, readOnly: true }
        {{- end }}
        {{- if include "granary.clusterSecret" . }}
        - { name: cluster-secret, mountPath: /etc/granary/cluster-secret, readOnly: true }
        {{- end }}
        {{- if $peerSecret }}
        - { name: peer-tls, mountPath: /etc/granary/peer-tls, readOnly: true }
        {{- end }}
        {{- if .Values.backup.encryption.existingSecret }}
        - { name: backup-key, mountPath: /etc/granary/backup-key, readOnly: true }
        {{- end }}
        {{- if .Values.backup.existingClaim }}
        - { name: backup, mountPath: /backup }
        {{- end }}
        {{- range $oidcVolumes }}
        - { name: {{ .name }}, mountPath: /etc/granary/{{ .name }}, readOnly: true }
        {{- end }}
        {{- range .Values.extraVolumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - { name: tmp, emptyDir: {} }
    {{- if not .Values.persistence.enabled }}
    - { name: data, emptyDir: {} }
    {{- end }}
    {{- with .Values.tls.client.existingSecret }}
    - { name: client-tls, secret: { secretName: {{ quote . }} } }
    {{- end }}
    {{- if include "granary.clusterSecret" . }}
    - { name: cluster-secret, secret: {{ include "granary.clusterSecretSource" . }} }
    {{- end }}
    {{- with $peerSecret }}
    - { name: peer-tls, secret: { secretName: {{ quote . }} } }
    {{- end }}
    {{- with .Values.backup.encryption }}
    {{- if .existingSecret }}
    - { name: backup-key, secret: { secretName: {{ quote .existingSecret }}, items: [{ key: {{ quote .secretKey }}, path: key }] } }
    {{- end }}
    {{- end }}
    {{- with .Values.backup.existingClaim }}
    - { name: backup, persistentVolumeClaim: { claimName: {{ quote . }} } }
    {{- end }}
    {{- range concat $oidcVolumes .Values.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
{{- end -}}

{{/* Changes when the pods must be replaced. The installed template cannot be compared directly, because Kubernetes adds defaults to it. */}}
{{- define "granary.podChecksum" -}}
{{- include "granary.pod" . | fromYaml | toJson | sha256sum -}}
{{- end -}}

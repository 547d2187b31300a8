# A cluster of three members with its log in an existing PostgreSQL database. First create the Secrets with the connection string and the cluster secret:
#   kubectl create secret generic granary-postgres --from-literal=connection='postgresql://granary:PASSWORD@db/granary'
#   kubectl create secret generic granary-secret --from-literal=secret="$(openssl rand -hex 32)"
#   kubectl apply -f silo-config/kubernetes/granary.yaml
# Clients use https://granary.NAMESPACE.svc:2379 with that secret, or with the files of `granary certificate`: see docs/operations/security.md.
# Members with and without the secret cannot connect. If the running pods have none, apply this file and delete them all at once.
# Build the image from silo-config/container/Dockerfile, push it to your registry, and set image: below.
# To upgrade, take a snapshot and apply the new image. The pods are replaced one at a time.
apiVersion: v1
kind: Service
metadata:
  name: granary
  labels: { app: granary }
spec:
  selector: { app: granary }
  ports:
    - { name: client, port: 2379 }
---
# A DNS name for each member. Members must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: granary-peers
  labels: { app: granary }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: granary }
  ports:
    - { name: peer, port: 2380 }
---
# Only members can reach the peer port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: granary-peers
spec:
  podSelector:
    matchLabels: { app: granary }
  policyTypes: [Ingress]
  ingress:
    - ports:
        - { port: 2379 }
        - { port: 2381 }
    - from:
        - podSelector:
            matchLabels: { app: granary }
      ports:
        - { port: 2380 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: granary
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: granary }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: granary
spec:
  serviceName: granary-peers
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: granary }
  template:
    metadata:
      labels: { app: granary }
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "2381"
    spec:
      terminationGracePeriodSeconds: 25
      securityContext:
        runAsNonRoot: true
        runAsUser: 1654
        fsGroup: 1654
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: granary }
      containers:
        - name: granary
          image: granary:latest
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: GRANARY_POSTGRES
              valueFrom: { secretKeyRef: { name: granary-postgres, key: connection } }
          args:
            - --engine=postgres
            - --name=$(POD_NAME)
            - --data-dir=/data
            # [::] accepts IPv4 and IPv6. Granary adds the brackets if POD_IP is an IPv6 address.
            - --listen-client-urls=https://[::]:2379
            - --advertise-client-urls=https://$(POD_NAME).granary-peers.$(POD_NAMESPACE).svc:2379
            - --extra-host-names=granary,granary.$(POD_NAMESPACE).svc,granary.$(POD_NAMESPACE).svc.cluster.local
            - --listen-peer-urls=https://[::]:2380
            - --initial-advertise-peer-urls=https://$(POD_IP):2380
            - --secret-file=/etc/granary/secret
            # Probes and Prometheus do not have the secret.
            - --listen-metrics-urls=http://[::]:2381
            - --log-format=json
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
            - { name: metrics, containerPort: 2381 }
          # One day: a member waits indefinitely for the database, and copying a large store can take long. A member that cannot start exits.
          startupProbe:
            httpGet: { path: /livez, port: metrics }
            failureThreshold: 43200
            periodSeconds: 2
          # The probe performs a real read, which can be slow on a busy machine.
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            failureThreshold: 6
            timeoutSeconds: 8
          # Reads are served even while the CORRUPT alarm is active.
          readinessProbe:
            httpGet: { path: "/readyz?exclude=data_corruption", port: metrics }
            periodSeconds: 3
            timeoutSeconds: 3
          resources:
            requests: { cpu: 500m, memory: 512Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: secret, mountPath: /etc/granary, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: secret, secret: { secretName: granary-secret } }
  # A replica of the data in PostgreSQL. Losing it is safe.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }

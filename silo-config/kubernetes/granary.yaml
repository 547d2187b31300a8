# Three silos with their log in a PostgreSQL that is there already. Make the secret first, with the connection string of the database:
#   kubectl create secret generic granary-postgres --from-literal=connection='postgresql://granary:PASSWORD@db/granary'
#   kubectl apply -f silo-config/kubernetes/granary.yaml
# Clients use granary.NAMESPACE.svc:2379. The image is that of silo-config/container/Dockerfile: push it to your registry, and name it at image: below.
# To upgrade take a snapshot, apply the new image, and delete all pods at once: silos of two versions cannot always use one database.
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
# The names of the single silos. They find each other before they are ready.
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
# Nobody but the silos gets at the port where they talk to each other.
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
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels: { app: granary }
  template:
    metadata:
      labels: { app: granary }
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "2379"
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
            - --listen-client-urls=http://[::]:2379
            - --advertise-client-urls=http://$(POD_NAME).granary-peers.$(POD_NAMESPACE).svc:2379
            - --listen-peer-urls=https://[::]:2380
            - --initial-advertise-peer-urls=https://$(POD_IP):2380
            - --peer-auto-tls
            - --log-format=json
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
          # A day: it waits for the database without end, and copies a large store for as long as that takes. One that cannot start ends by itself.
          startupProbe:
            httpGet: { path: /livez, port: client }
            failureThreshold: 43200
            periodSeconds: 2
          # It makes a real read, which may take its time on a busy machine.
          livenessProbe:
            httpGet: { path: /livez, port: client }
            failureThreshold: 6
            timeoutSeconds: 8
          # Reads are answered under the alarm CORRUPT too.
          readinessProbe:
            httpGet: { path: "/readyz?exclude=data_corruption", port: client }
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
      volumes:
        - { name: tmp, emptyDir: {} }
  # A copy of what is in the database: it may be lost.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }

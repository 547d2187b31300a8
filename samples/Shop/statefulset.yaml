# Three instances of the shop, each with a replica of its store. Push the image, create the two Secrets, set image: below, and apply this file:
#   dotnet publish samples/Shop -r linux-x64 -t:PublishContainer -p:ContainerRegistry=YOUR_REGISTRY
#   kubectl create secret generic shop-secret --from-literal=secret="$(openssl rand -hex 32)"
#   kubectl create secret generic shop-backup --from-literal=Granary__BackupUrl=s3://YOUR_BUCKET/shop \
#     --from-literal=AWS_REGION=... --from-literal=AWS_ACCESS_KEY_ID=... --from-literal=AWS_SECRET_ACCESS_KEY=...
# Instances with and without the secret cannot connect. If the running pods have none, apply this file and delete them all at once.
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  selector: { app: shop }
  ports:
    - { name: web, port: 80, targetPort: web }
---
# A DNS name for each instance. The replicas must find each other before any instance is ready.
apiVersion: v1
kind: Service
metadata:
  name: shop-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: shop }
  ports:
    - { name: peer, port: 2380 }
---
# The secret closes the ports of the store and of the silo. In addition, only the shop's pods may reach them.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: shop
spec:
  podSelector:
    matchLabels: { app: shop }
  policyTypes: [Ingress]
  ingress:
    - ports:
        - { port: web }
        - { port: metrics }
    - from:
        - podSelector:
            matchLabels: { app: shop }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: shop }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop
spec:
  serviceName: shop-peers
  replicas: 3
  # No instance is ready without a second one.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app: shop }
  template:
    metadata:
      labels: { app: shop }
      annotations: { prometheus.io/scrape: "true", prometheus.io/port: "2381" }
    spec:
      # The application may take 30 s to stop, and its store may then wait as long for the other instances.
      terminationGracePeriodSeconds: 75
      securityContext: { runAsNonRoot: true, runAsUser: 1654, fsGroup: 1654 }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: shop }
      containers:
        - name: shop
          image: shop:latest
          env:
            - name: Orleans__Endpoints__AdvertisedIPAddress
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: Granary__Name
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: Granary__DataDir, value: "/data" }
            - { name: Granary__ListenClientUrls, value: "http://[::]:2379" }
            - { name: Granary__AdvertiseClientUrls, value: "http://$(Granary__Name).shop-peers:2379" }
            - { name: Granary__ListenPeerUrls, value: "https://[::]:2380" }
            - { name: Granary__InitialAdvertisePeerUrls, value: "https://$(Granary__Name).shop-peers:2380" }
            - { name: Granary__InitialCluster__0, value: "shop-0=https://shop-0.shop-peers:2380" }
            - { name: Granary__InitialCluster__1, value: "shop-1=https://shop-1.shop-peers:2380" }
            - { name: Granary__InitialCluster__2, value: "shop-2=https://shop-2.shop-peers:2380" }
            - { name: Granary__SecretFile, value: "/etc/granary/secret" }
            - { name: Granary__ListenMetricsUrls, value: "http://[::]:2381" }
            # The shop has no Orleans clients.
            - { name: Orleans__Endpoints__GatewayPort, value: "0" }
          envFrom:
            - secretRef: { name: shop-backup }
          ports:
            - { name: web, containerPort: 8080 }
            - { name: metrics, containerPort: 2381 }
          # Not for liveness: a restart does not bring back a quorum.
          readinessProbe:
            httpGet: { path: /health, port: web }
            periodSeconds: 3
            timeoutSeconds: 3
          resources:
            requests: { cpu: 500m, memory: 512Mi }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secret, mountPath: /etc/granary, readOnly: true }
      volumes:
        - { name: secret, secret: { secretName: shop-secret } }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }

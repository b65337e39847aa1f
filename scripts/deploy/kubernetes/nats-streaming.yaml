# A cluster of three nodes: kubectl apply -f nats-streaming.yaml
# NATS clients connect to nats-streaming:4222, and MQTT clients to port 1883. The STAN cluster is test-cluster.
# Nobody needs a login. For TLS and users, create two secrets, and use the container's second `args`:
#   kubectl create secret generic nats-streaming-files --from-file=../secure.conf \
#     --from-file=ca.pem --from-file=cert.pem --from-file=key.pem
#   kubectl create secret generic nats-streaming-passwords --from-env-file=passwords.env
apiVersion: v1
kind: ConfigMap
metadata:
  name: nats-streaming
data:
  server.conf: |
    port: 4222
    http: 8222
    jetstream: enabled
    mqtt { port: 1883 }
    cluster {
      listen: 0.0.0.0:6222
      # All nodes share this DNS name and discover each other through it.
      routes: ["nats://nats-streaming-nodes:6222"]
    }
    streaming {
      id: test-cluster
      store: file
      dir: /data/store
      cluster {
        node_id: $POD_NAME
        peers: ["nats-streaming-0", "nats-streaming-1", "nats-streaming-2"]
      }
    }
---
# For clients.
apiVersion: v1
kind: Service
metadata:
  name: nats-streaming
  labels: { app: nats-streaming }
spec:
  selector: { app: nats-streaming }
  ports:
    - { name: client, port: 4222 }
    - { name: mqtt, port: 1883 }
---
# For the nodes, which have to find each other before they are ready, and for monitoring.
apiVersion: v1
kind: Service
metadata:
  name: nats-streaming-nodes
  labels: { app: nats-streaming }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: nats-streaming }
  ports:
    - { name: client, port: 4222 }
    - { name: route, port: 6222 }
    - { name: monitor, port: 8222 }
---
# The cluster serves as long as two of three nodes run.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: nats-streaming
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: nats-streaming }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: nats-streaming
  labels: { app: nats-streaming }
spec:
  serviceName: nats-streaming-nodes
  replicas: 3
  # The first start needs two nodes at once. Updates still replace one node at a time.
  podManagementPolicy: Parallel
  # Time for a node to catch up before the next one is replaced.
  minReadySeconds: 15
  selector:
    matchLabels: { app: nats-streaming }
  template:
    metadata:
      labels: { app: nats-streaming }
    spec:
      # Allows time for a leadership transfer and the final flush.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: nats-streaming }
      containers:
        - name: server
          # Built with scripts/deploy/container/Dockerfile. The server raises its limit of open files as far as the
          # container runtime allows.
          image: nats-streaming:1.8.0
          args: ["-c", "/etc/nats-streaming/server.conf"]
          # args: ["-c", "/etc/nats-secure/secure.conf", "-sc", "/etc/nats-streaming/server.conf", "-routes", "nats://nats-streaming-nodes:6222"]
          envFrom:
            - secretRef: { name: nats-streaming-passwords, optional: true }
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
          ports:
            - { name: client, containerPort: 4222 }
            - { name: mqtt, containerPort: 1883 }
            - { name: route, containerPort: 6222 }
            - { name: monitor, containerPort: 8222 }
          # Recovering a large store takes a while.
          startupProbe:
            httpGet: { path: /streaming/serverz, port: monitor }
            periodSeconds: 2
            failureThreshold: 300
          # A node is ready while it knows a leader. The nodes find each other before that, so a cold start works.
          readinessProbe:
            httpGet: { path: "/streaming/healthz?leader=1", port: monitor }
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { path: "/healthz?live=1", port: monitor }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          resources:
            requests: { cpu: 500m, memory: 512Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: ["ALL"] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/nats-streaming }
            - { name: secure, mountPath: /etc/nats-secure, readOnly: true }
      volumes:
        - name: config
          configMap: { name: nats-streaming }
        - name: secure
          secret: { secretName: nats-streaming-files, optional: true }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests: { storage: 10Gi }

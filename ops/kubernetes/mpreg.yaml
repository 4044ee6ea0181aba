# Three nodes of one cluster. docs/reference/deployment.md says how to apply and upgrade them.
#
# The tokens are in the Secret `mpreg`, with the keys clients, nodes, node and monitoring.
apiVersion: v1
kind: Service
metadata:
  name: mpreg
  labels: { app.kubernetes.io/name: mpreg }
spec:
  # Headless: each node has a name of its own, mpreg-0.mpreg.
  clusterIP: None
  # Nodes find each other before they are ready, and while they are drained.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: mpreg }
  ports:
    - { name: ws, port: 7400 }
    - { name: monitoring, port: 7480 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mpreg
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: mpreg }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mpreg
  labels: { app.kubernetes.io/name: mpreg }
spec:
  serviceName: mpreg
  replicas: 3
  # All start at once; an upgrade still replaces one after the other.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  # Clients find a new node within 5 s. Only then the next one goes.
  minReadySeconds: 10
  selector:
    matchLabels: { app.kubernetes.io/name: mpreg }
  template:
    metadata:
      labels: { app.kubernetes.io/name: mpreg }
    spec:
      # Kubernetes would set variables such as MPREG_PORT for the service.
      enableServiceLinks: false
      automountServiceAccountToken: false
      # Longer than MPREG_DRAIN_SECONDS plus the 30 s that a node's last call may take.
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: mpreg }
      containers:
        - name: node
          image: mpreg
          ports:
            - { name: ws, containerPort: 7400 }
            - { name: monitoring, containerPort: 7480 }
          env:
            - name: MPREG_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            # With its namespace, the address works in other namespaces, and is unique in the cluster.
            - { name: MPREG_ADVERTISED_URLS, value: 'ws://$(MPREG_NAME).mpreg.$(POD_NAMESPACE).svc:7400' }
            - { name: MPREG_PEERS, value: 'ws://mpreg-0.mpreg:7400,ws://mpreg-1.mpreg:7400,ws://mpreg-2.mpreg:7400' }
            - { name: MPREG_CLUSTER_ID, value: shop }
            - { name: MPREG_ENABLE_DEFAULT_QUEUE, value: 'true' }
            # On SIGTERM the node leaves service, and ends what it has begun, before it stops.
            - { name: MPREG_DRAIN_SECONDS, value: '45' }
            - name: MPREG_AUTH_TOKENS
              valueFrom: { secretKeyRef: { name: mpreg, key: clients } }
            - name: MPREG_PEER_AUTH_TOKENS
              valueFrom: { secretKeyRef: { name: mpreg, key: nodes } }
            - name: MPREG_PEER_AUTH_TOKEN
              valueFrom: { secretKeyRef: { name: mpreg, key: node } }
            - name: MPREG_NODE_MONITORING_TOKEN
              valueFrom: { secretKeyRef: { name: mpreg, key: monitoring } }
            - name: MPREG_MONITORING_TOKEN
              valueFrom: { secretKeyRef: { name: mpreg, key: monitoring } }
          startupProbe:
            httpGet: { path: /livez, port: monitoring }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /livez, port: monitoring }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: monitoring }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 250m, memory: 256Mi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: state, mountPath: /var/lib/mpreg }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }

# Three brokers without TLS or authentication.  render.sh generates this file from the Helm chart.
#   kubectl apply -f walrus.yaml && kubectl rollout status statefulset/walrus
# First build the image (../container/Containerfile).  Pods of all namespaces can connect to
# walrus-kafka.NAMESPACE.svc:9092.
# Without client_authentication and admin_token_file, any client that reaches a listener has full
# access.  At the admin listener, that includes removing brokers from the cluster.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: walrus
spec:
  podSelector:
    matchLabels: {app: walrus}
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector: {}
      ports: [{port: 9092}]
    - from: [{podSelector: {}}]
      ports: [{port: 8080}]
    - from:
        - podSelector:
            matchLabels: {app: walrus}
        - podSelector:
            matchLabels: {walrus-admin: "true"}
          namespaceSelector: {}
      ports: [{port: 9090}, {port: 6000}]
---
# With two brokers down, partitions with three replicas reject writes.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: walrus
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: walrus}
---
apiVersion: v1
kind: Service
metadata:
  name: walrus
  labels: {app: walrus}
spec:
  clusterIP: None
  # Brokers must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {app: walrus}
  ports:
    - {name: kafka, port: 9092}
    - {name: text, port: 8080}
    - {name: admin, port: 9090}
    - {name: peers, port: 6000}
---
apiVersion: v1
kind: Service
metadata:
  name: walrus-kafka
  labels: {app: walrus}
spec:
  selector: {app: walrus}
  ports:
    - {name: kafka, port: 9092}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: walrus
  labels: {app: walrus}
spec:
  serviceName: walrus
  replicas: 3
  # No broker becomes ready until a majority is running.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: walrus}
  template:
    metadata:
      labels: {app: walrus}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9090"
    spec:
      automountServiceAccountToken: false
      # Otherwise the Service walrus-kafka would add WALRUS_KAFKA_PORT=tcp://... to the environment.
      enableServiceLinks: false
      # Allows time for `preStop`, and then for moving partition leadership to other brokers.
      terminationGracePeriodSeconds: 420
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: walrus}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: walrus}
      containers:
        - name: walrus
          image: walrus:0.6.0
          imagePullPolicy: IfNotPresent
          command: [walrusd]
          args:
            - --seeds=walrus-0.walrus:6000,walrus-1.walrus:6000,walrus-2.walrus:6000
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            # A new pod may use the volume of a decommissioned broker.
            - name: WALRUS_INSTANCE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.uid}}
            # The value is empty unless Kubernetes copies the node's topology labels to its pods.
            - name: WALRUS_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - {name: WALRUS_ADMIN_ALLOWED_HOSTS, value: "walrus,*.walrus,*.svc,*.cluster.local"}
            - {name: WALRUS_ADMIN_HOST, value: "::"}
            - {name: WALRUS_CLIENT_HOST, value: "::"}
            - {name: WALRUS_KAFKA_ADVERTISE_HOST, value: "$(POD_NAME).walrus.$(POD_NAMESPACE).svc"}
            - {name: WALRUS_KAFKA_HOST, value: "::"}
            - {name: WALRUS_RAFT_ADVERTISE_HOST, value: "$(POD_NAME).walrus"}
            - {name: WALRUS_RAFT_HOST, value: "::"}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: text, containerPort: 8080}
            - {name: admin, containerPort: 9090}
            - {name: peers, containerPort: 6000}
          # Recovery can take long, and the broker must not be restarted during it.  A failed probe
          # also runs `preStop`, which a hung broker would hold up without the short grace periods.
          startupProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 5
            failureThreshold: 720
            terminationGracePeriodSeconds: 10
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            timeoutSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: 10
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 5
            timeoutSeconds: 5
          # The previously restarted broker can be ready before its replicas have caught up.
          lifecycle:
            preStop:
              exec:
                command: [walrus-cli, --timeout, 5m, cluster, may-stop, --wait]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          volumeMounts:
            - {name: data, mountPath: /var/lib/walrus}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}

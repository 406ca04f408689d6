{{- include "walrus.check" . }}
{{- $secrets := include "walrus.secrets" . | fromYaml -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {app: {{ .Release.Name }}}
spec:
  serviceName: {{ .Release.Name }}
  replicas: {{ .Values.brokers }}
  # No broker becomes ready until a majority is running.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: {{ .Release.Name }}}
  template:
    metadata:
      labels: {app: {{ .Release.Name }}}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9090"
    spec:
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ toJson . }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{ toJson . }}
      {{- end }}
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
                  matchLabels: {app: {{ .Release.Name }}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ .Values.zones.topologyKey }}
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" .Values.zones.required }}
          labelSelector:
            matchLabels: {app: {{ .Release.Name }}}
      containers:
        - name: walrus
          image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [walrusd]
          args:
            {{- include "walrus.args" . | nindent 12 }}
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
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ .Values.zones.topologyKey }}']"}}
            {{- if $secrets.aws }}
            - {name: AWS_ACCESS_KEY_ID_FILE, value: /etc/walrus/aws/AWS_ACCESS_KEY_ID}
            - {name: AWS_SECRET_ACCESS_KEY_FILE, value: /etc/walrus/aws/AWS_SECRET_ACCESS_KEY}
            - {name: AWS_SESSION_TOKEN_FILE, value: /etc/walrus/aws/AWS_SESSION_TOKEN}
            {{- end }}
            {{- range $name, $value := include "walrus.settings" . | fromYaml }}
            {{- if $value }}
            - {name: WALRUS_{{ upper $name }}, value: {{ quote $value }}}
            {{- end }}
            {{- end }}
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
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/walrus}
            {{- range $name, $_ := $secrets }}
            - {name: {{ $name }}, mountPath: /etc/walrus/{{ $name }}, readOnly: true}
            {{- end }}
            {{- if .Values.auth.acls }}
            - {name: acls, mountPath: /etc/walrus/acls, readOnly: true}
            {{- end }}
      {{- if or $secrets .Values.auth.acls }}
      volumes:
        {{- range $name, $secret := $secrets }}
        - {name: {{ $name }}, secret: {secretName: {{ quote $secret }}, defaultMode: 0440}}
        {{- end }}
        {{- if .Values.auth.acls }}
        - {name: acls, configMap: {name: {{ .Release.Name }}-acls}}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: {{ .Values.storage.size }}}
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}

{{- $secret := required "secret.name must name a Secret with the URL of the database" .Values.secret.name | include "mpreg.text" }}
{{- $tag := .Values.image.tag | default .Chart.AppVersion | include "mpreg.text" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "mpreg.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicaCount }}
  strategy:
    type: RollingUpdate
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  # Clients need up to 5 seconds to find a new replica, and the next one should stop after that.
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "mpreg.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "mpreg.selector" . | nindent 8 }}
      annotations:
        # An upgrade replaces the pods if the Secret has changed. Its version reveals nothing of it.
        mpreg/secret-version: {{ dig "metadata" "resourceVersion" "" (lookup "v1" "Secret" .Release.Namespace $secret) | quote }}
        {{- range $name, $value := .Values.podAnnotations }}
        {{ quote $name }}: {{ include "mpreg.text" $value | quote }}
        {{- end }}
    spec:
      # Kubernetes would otherwise set variables such as MPREG_PORT for a Service named mpreg.
      enableServiceLinks: false
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ include "mpreg.text" . | quote }}
      {{- end }}
      automountServiceAccountToken: false
      # Running handlers get at least 30 seconds. The drain follows, and then 30 seconds for the last calls.
      terminationGracePeriodSeconds: {{ add (max .Values.drainSeconds 30) .Values.drainSeconds 45 }}
      securityContext: {{ toJson .Values.podSecurityContext }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity: {{ toJson .Values.affinity }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "mpreg.selector" . | nindent 14 }}
      containers:
        - name: node
          image: {{ printf "%s:%s" .Values.image.repository $tag | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          ports:
            - { name: mpreg, containerPort: {{ .Values.ports.mpreg }} }
            - { name: monitoring, containerPort: {{ .Values.ports.monitoring }} }
            {{- range .Values.extraPorts }}
            - { name: {{ .name }}, containerPort: {{ .port }} }
            {{- end }}
          env:
            - name: MPREG_DATABASE_URL
              valueFrom:
                secretKeyRef: { name: {{ quote $secret }}, key: {{ include "mpreg.text" .Values.secret.keys.databaseUrl | quote }} }
            - name: MPREG_AUTH_TOKENS
              valueFrom:
                secretKeyRef: { name: {{ quote $secret }}, key: {{ include "mpreg.text" .Values.secret.keys.authTokens | quote }}, optional: true }
            # The node asks for the first of these, and commands in the container present the second.
            {{- range list "MPREG_NODE_MONITORING_TOKEN" "MPREG_MONITORING_TOKEN" }}
            - name: {{ . }}
              valueFrom:
                secretKeyRef: { name: {{ quote $secret }}, key: {{ include "mpreg.text" $.Values.secret.keys.monitoringToken | quote }}, optional: true }
            {{- end }}
            - name: MPREG_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # The address of a pod is the same in every namespace, and unique in its cluster.
            - name: MPREG_ADVERTISED_HOST
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - { name: MPREG_CLUSTER_ID, value: {{ include "mpreg.text" .Values.clusterId | quote }} }
            - { name: MPREG_RELEASE, value: {{ quote $tag }} }
            - { name: MPREG_PORT, value: {{ quote .Values.ports.mpreg }} }
            - { name: MPREG_MONITORING_PORT, value: {{ quote .Values.ports.monitoring }} }
            - { name: MPREG_MONITORING_URL, value: "http://127.0.0.1:{{ .Values.ports.monitoring }}" }
            - { name: MPREG_DRAIN_SECONDS, value: {{ quote .Values.drainSeconds }} }
            # The audit log is the only file that a replica writes.
            - { name: XDG_STATE_HOME, value: /tmp/state }
            {{- range .Values.env }}
            {{- if kindIs "invalid" .value }}
            - {{ toJson . }}
            {{- else }}
            - {{ set (deepCopy .) "value" (include "mpreg.text" .value) | toJson }}
            {{- end }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          # Kubernetes needs a moment to stop routing new connections to a pod that is stopping.
          lifecycle:
            preStop:
              sleep: { seconds: 5 }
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
          resources: {{ toJson .Values.resources }}
          securityContext: {{ toJson .Values.securityContext }}
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            {{- with .Values.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- with .Values.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}

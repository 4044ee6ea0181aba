# This Service is for clients, and follows readiness. Replicas find each other in the database.
apiVersion: v1
kind: Service
metadata:
  {{- include "mpreg.metadata" . | nindent 2 }}
spec:
  selector:
    {{- include "mpreg.selector" . | nindent 4 }}
  ports:
    - { name: mpreg, port: {{ .Values.ports.mpreg }}, targetPort: mpreg }
    - { name: monitoring, port: {{ .Values.ports.monitoring }}, targetPort: monitoring }
    {{- range .Values.extraPorts }}
    - { name: {{ .name }}, port: {{ .port }}, targetPort: {{ .name }} }
    {{- end }}

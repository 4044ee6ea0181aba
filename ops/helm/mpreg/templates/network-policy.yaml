{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "mpreg.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "mpreg.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "mpreg.selector" . | nindent 14 }}
      ports: [{ port: mpreg }, { port: monitoring }]
    {{- with .Values.networkPolicy.from }}
    - from: {{ toJson . }}
    {{- end }}
    {{- range .Values.extraPorts }}
    - ports: [{ port: {{ .name }} }]
    {{- end }}
{{- end }}

{{- if .Values.metrics.tokenSecret }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels:
    {{- include "althing.labels" . | nindent 4 }}
    {{- with .Values.metrics.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # The example alerts select job="althing".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "althing.selector" . | nindent 6 }}
  endpoints:
    - port: https
      scheme: https
      path: /metrics
      authorization:
        credentials: {name: {{ quote .Values.metrics.tokenSecret }}, key: token}
      tlsConfig:
        {{- if .Values.metrics.tlsConfig }}
        {{- toYaml .Values.metrics.tlsConfig | nindent 8 }}
        {{- else }}
        serverName: {{ include "althing.host" . }}
        ca:
          secret: {name: {{ quote .Values.tlsSecret }}, key: ca.crt}
        {{- end }}
{{- end }}

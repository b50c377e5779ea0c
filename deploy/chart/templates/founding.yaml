{{- if .Values.founding }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-founding
  labels: {{- include "althing.labels" . | nindent 4 }}
binaryData:
  founding.json: {{ b64enc .Values.founding }}
{{- end }}

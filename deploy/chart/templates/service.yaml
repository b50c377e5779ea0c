apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "althing.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  ipFamilyPolicy: PreferDualStack
  # A server that is not ready must still deny, take confirmations and hear from its peers.
  publishNotReadyAddresses: true
  selector: {{- include "althing.selector" . | nindent 4 }}
  ports:
    - {name: https, port: {{ int .Values.service.port }}, targetPort: https}

{{- define "althing.selector" -}}
app.kubernetes.io/name: althing
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "althing.labels" -}}
{{ include "althing.selector" . }}
app.kubernetes.io/version: {{ .Chart.Version | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "althing.host" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "althing.serverUrl" -}}
{{ .Values.admission.serverUrl | default (printf "https://%s:%d" (include "althing.host" .) (int .Values.service.port)) }}
{{- end }}

{{/* What the server and its init container share. */}}
{{- define "althing.container" -}}
image: {{ printf "%s:%s" (required "set image.repository to where you pushed the image" .Values.image.repository) (.Values.image.tag | default .Chart.Version) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
env:
  - {name: ALTHING_KEYS, value: /etc/althing/keys}
  - {name: ALTHING_JOURNAL, value: /var/lib/althing/journal}
  {{- if .Values.caConfigMap }}
  - {name: ALTHING_CA_FILE, value: /etc/althing/ca/ca.crt}
  {{- end }}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
volumeMounts:
  - {name: data, mountPath: /var/lib/althing}
  - {name: tmp, mountPath: /tmp}
  - {name: machine-key, mountPath: /etc/althing/keys/machines, readOnly: true}
  - {name: tls, mountPath: /etc/althing/tls, readOnly: true}
  {{- if .Values.caConfigMap }}
  - {name: ca, mountPath: /etc/althing/ca, readOnly: true}
  {{- end }}
  {{- if .Values.founding }}
  - {name: founding, mountPath: /etc/althing/founding, readOnly: true}
  {{- end }}
resources: {{- toYaml .Values.resources | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

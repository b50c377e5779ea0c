{{- if and (not .Values.restore) (ne (len (compact (list .Values.join.url .Values.founding))) 1) }}
{{- fail "set exactly one of join.url and founding, or set restore, to say where the ledger comes from" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "althing.labels" . | nindent 4 }}
spec:
  # Tokens and leases belong to one installation, so a second pod could not answer for the first.
  replicas: 1
  # Otherwise a pod that is not ready is never replaced by an upgrade.
  podManagementPolicy: Parallel
  serviceName: {{ .Release.Name }}
  selector:
    matchLabels: {{- include "althing.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "althing.labels" . | nindent 8 }}
      annotations: {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 8 }}
      priorityClassName: {{ .Values.priorityClassName | quote }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      affinity: {{- toYaml .Values.affinity | nindent 8 }}
      initContainers:
        - name: ledger
          {{- if .Values.restore }}
          stdin: true
          stdinOnce: true
          {{- end }}
          args:
            {{- if .Values.restore }}
            - restore
            - "-"
            {{- else if .Values.founding }}
            - init
            - --from=/etc/althing/founding/founding.json
            {{- else }}
            - join
            - {{ .Values.join.url | quote }}
            - {{ printf "--group=%s" (required "set join.group to the ledger id" .Values.join.group) | quote }}
            {{- end }}
            - --if-missing
            - --no-input
          {{- include "althing.container" . | nindent 10 }}
      containers:
        - name: server
          args:
            - serve
            - --no-input
            - --listen=[::]:8460
            - --tls-cert=/etc/althing/tls/tls.crt
            - --tls-key=/etc/althing/tls/tls.key
            - --log-format=json
            # Models stop after 30 s without a server, so a restart can't wait long for open requests.
            - --grace=5
            {{- with .Values.url }}
            - {{ printf "--url=%s" . | quote }}
            {{- end }}
            {{- if .Values.shareUse }}
            - --share-use
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: https, containerPort: 8460}
          # The first start verifies the whole ledger.
          startupProbe:
            httpGet: {scheme: HTTPS, port: https, path: /healthz}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /healthz}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /readyz}
            timeoutSeconds: 5
          {{- include "althing.container" . | nindent 10 }}
      volumes:
        - name: tmp
          emptyDir: {}
        - name: machine-key
          secret:
            secretName: {{ required "set machineKeySecret to the Secret with the machine key" .Values.machineKeySecret | quote }}
            defaultMode: 0440
        - name: tls
          secret:
            secretName: {{ required "set tlsSecret to the Secret with tls.crt and tls.key" .Values.tlsSecret | quote }}
            defaultMode: 0440
        {{- with .Values.caConfigMap }}
        - name: ca
          configMap:
            name: {{ quote . }}
        {{- end }}
        {{- if .Values.founding }}
        - name: founding
          configMap:
            name: {{ .Release.Name }}-founding
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size | quote }}

# A model that runs only while the group allows it. docs/guides/kubernetes.md explains it, and creates the Secret.
# Replace the two images, the subject `triage` and the model's own command.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: triage
spec:
  selector:
    matchLabels: {app: triage}
  template:
    metadata:
      labels: {app: triage}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: althing
          image: registry.example/althing:0.1.13
          command: [/usr/bin/althing, copy-program, /althing-bin/althing]
          volumeMounts:
            - {name: althing-bin, mountPath: /althing-bin}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      containers:
        - name: model
          image: registry.example/triage:1.2
          command:
            - /althing-bin/althing
            - run
            - triage
            - --resume
            # Outlasts a restart of Althing's server. A model that is cut off from it also runs for this long.
            - --tolerance=120
            - --context=environment=prod
            - --token-file=/var/run/secrets/althing/token
            - --
          # `command` replaces the image's entrypoint, so this is the model's whole command.
          args: [model-server, --port, "8000"]
          env:
            - {name: ALTHING_URL, value: "https://althing.althing.svc:8460"}
            - {name: ALTHING_CA_FILE, value: /var/run/secrets/althing/ca.crt}
            # Holds the report of a stop while the server is away.
            - {name: ALTHING_STATE, value: /althing-state}
          ports:
            - {name: http, containerPort: 8000}
          # No liveness or startup probe: it would restart the container for as long as the model is stopped.
          readinessProbe:
            httpGet: {port: http, path: /health}
          volumeMounts:
            - {name: althing-bin, mountPath: /althing-bin, readOnly: true}
            - {name: althing-state, mountPath: /althing-state}
            - {name: althing-client, mountPath: /var/run/secrets/althing, readOnly: true}
            # The root is read-only, and servers such as gunicorn don't start without a temporary directory.
            - {name: tmp, mountPath: /tmp}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      volumes:
        - name: althing-bin
          emptyDir: {}
        - name: althing-state
          emptyDir: {}
        - name: althing-client
          secret: {secretName: althing-client, defaultMode: 0440}
        - name: tmp
          emptyDir: {}

image:
  # Required: where you pushed the image, such as registry.example/althing.
  repository: ""
  # The default is the chart's version. To pin a digest, write 0.1.13@sha256:…
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Where the ledger comes from while the volume has none. Set `join` or `founding`; `restore` overrides both.
join:
  # The host's address, and the ledger id that another member gave you.
  url: ""
  group: ""
# For the host of a new group: the file that all founders have signed, with --set-file founding=founding.json.
founding: ""
# Wait for a backup, sent with `kubectl attach -i RELEASE-0 -c ledger <FILE`.
restore: false

# Required: a Secret with the files in the directory `machines` of the member's keys.
machineKeySecret: ""
# Required: a Secret with tls.crt and tls.key, and with ca.crt for the ServiceMonitor. The server picks up a renewed
# certificate while it runs.
tlsSecret: ""
# A ConfigMap with ca.crt, if the host or the peers use a private CA.
caConfigMap: ""

# The address at which the other members reach this server. It makes the server a peer.
url: ""
# Tell the other members which grants are in use here, so that voters see what they would stop.
shareUse: false
# Further options of `althing serve`, such as --max-staleness=4h.
extraArgs: []
extraEnv: []

service:
  type: ClusterIP
  port: 8460
  annotations: {}

persistence:
  size: 10Gi
  # The default is the cluster's. The volume must support file locks and fsync.
  storageClass: ""

metrics:
  # A Secret whose key `token` has the scope `read`. Setting it creates a ServiceMonitor for the Prometheus Operator.
  tokenSecret: ""
  # How Prometheus verifies the server. The default is ca.crt in tlsSecret, and the Service's name.
  tlsConfig: {}
  labels: {}

admission:
  # Pods in these namespaces must start through `althing run --resume`. Without any, no policy is installed.
  namespaces: []
  # Deny, or Warn and Audit to try the policy first.
  actions: [Deny]
  # The ALTHING_URL that pods must use. The default is the Service's address.
  serverUrl: ""
  # Image repositories that may run unwrapped, such as a service mesh's proxy.
  exemptImages: []
  # The largest --grace and --tolerance, which delay a stop.
  maxGraceSeconds: 60
  maxToleranceSeconds: 300

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile:
    type: RuntimeDefault
resources:
  requests:
    cpu: 100m
    memory: 256Mi
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}

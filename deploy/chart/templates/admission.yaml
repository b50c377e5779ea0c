{{- if .Values.admission.namespaces }}
{{- if has .Release.Namespace .Values.admission.namespaces }}
{{- fail "admission.namespaces must not include the server's own namespace, or its pod would be refused" }}
{{- end }}
{{- $name := printf "%s.%s" .Release.Name .Release.Namespace }}
{{- $url := include "althing.serverUrl" . }}
{{- $grace := int .Values.admission.maxGraceSeconds }}
{{- $tolerance := int .Values.admission.maxToleranceSeconds }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "althing.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [pods, pods/ephemeralcontainers]
  matchConditions:
    # A pod that is older than the policy must still be able to lose its labels and finalizers.
    - name: containers-change
      expression: >-
        oldObject == null ||
        object.spec.containers != oldObject.spec.containers ||
        object.spec.?initContainers != oldObject.spec.?initContainers ||
        object.spec.?ephemeralContainers != oldObject.spec.?ephemeralContainers

  variables:
    - name: inits
      expression: dyn(object.spec).?initContainers.orValue([])
    - name: all
      expression: >-
        variables.inits + dyn(object.spec).containers + dyn(object.spec).?ephemeralContainers.orValue([])
    # Injectors add their volumes to every container, so the copier may have any mount that can't hide its program. The
    # path must be plain, and not inside another volume, where a symbolic link could lead anywhere.
    - name: plainPath
      expression: >-
        '^(/[.]?[^/.][^/]*)+/?$'
    - name: programPath
      expression: >-
        '^/(usr/?$|(usr/bin|proc|althing-bin)(/|$))'
    # Any tag or digest will do, so that upgrading the server does not lock out every model.
    - name: copiers
      expression: >-
        variables.inits.filter(c,
          c.image.find('^[^@]*/[^:@]*|^[^:@]*') == {{ toJson .Values.image.repository }} &&
          c.?command.orValue([]) == ['/usr/bin/althing', 'copy-program', '/althing-bin/althing'] &&
          !has(c.args) && !has(c.restartPolicy) &&
          c.?volumeMounts.orValue([]).exists(m, m.name == 'althing-bin') &&
          c.volumeMounts.all(m,
            m.name == 'althing-bin' && m.mountPath == '/althing-bin' && !has(m.subPath) && !has(m.subPathExpr) ||
            m.name != 'althing-bin' && m.mountPath.matches(variables.plainPath) && !m.mountPath.matches(variables.programPath) &&
            !c.volumeMounts.exists(outer, outer.mountPath != m.mountPath &&
              m.mountPath.startsWith(outer.mountPath + (outer.mountPath.endsWith('/') ? '' : '/')))))
    - name: others
      expression: variables.all.filter(c, !variables.copiers.exists(copier, copier.name == c.name))
    - name: governed
      expression: >-
        variables.others.filter(c,
          !(c.image.find('^[^@]*/[^:@]*|^[^:@]*') in {{ toJson .Values.admission.exemptImages }}))
    # The init containers that start before the copier. Istio and GKE put theirs there.
    - name: initNames
      expression: variables.inits.map(c, string(c.name))
    - name: earlier
      expression: >-
        variables.inits.filter(c, variables.copiers.exists(copier,
          variables.initNames.indexOf(string(c.name)) < variables.initNames.indexOf(string(copier.name))))
    # Options such as --ledger would let the wrapper ask somebody else, so only these are allowed.
    - name: option
      expression: >-
        '^--(resume$|(kind|context|artifact|token-file)=|(grace|tolerance)=[0-9]{1,9}$)'

    # Each of the following lists the containers that break one rule.
    - name: unwrapped
      expression: >-
        variables.governed.filter(c, !(
          size(c.?command.orValue([])) >= 5 &&
          c.command[0] == '/althing-bin/althing' && c.command[1] == 'run' && c.command[2].matches('^[^-$]') &&
          c.command[size(c.command) - 1] == '--' && '--resume' in c.command &&
          size(c.command.filter(word, !word.matches(variables.option))) == 4))
    - name: slow
      expression: >-
        variables.governed.filter(c, c.?command.orValue([]).exists(word, word.matches(variables.option) && (
          word.startsWith('--grace=') && int(word.split('=')[1]) > {{ $grace }} ||
          word.startsWith('--tolerance=') && int(word.split('=')[1]) > {{ $tolerance }})))
    - name: misdirected
      expression: >-
        variables.governed.filter(c, !(
          c.?env.orValue([]).exists(e, e.name == 'ALTHING_URL') &&
          c.env.all(e, e.name != 'ALTHING_URL' || e.?value.orValue('') == {{ toJson $url }})))
    - name: unmounted
      expression: >-
        variables.governed.filter(c, !c.?volumeMounts.orValue([]).exists(m, m.name == 'althing-bin'))
    - name: overwriting
      expression: >-
        variables.others.filter(c, c.?volumeMounts.orValue([]).exists(m,
          (m.name == 'althing-bin' || m.mountPath.contains('althing-bin')) && !(
            m.name == 'althing-bin' && m.mountPath == '/althing-bin' && m.?readOnly.orValue(false) &&
            !has(m.subPath) && !has(m.subPathExpr))))
    - name: premature
      expression: variables.earlier.filter(c, variables.governed.exists(wrapped, wrapped.name == c.name))
    # A container that sees the copier's process can write to the volume through /proc/PID/root.
    - name: watching
      expression: >-
        variables.earlier.filter(c, has(c.restartPolicy) &&
          (object.spec.?shareProcessNamespace.orValue(false) || object.spec.?hostPID.orValue(false))) +
        variables.all.filter(c, variables.copiers.exists(copier, copier.name == c.?targetContainerName.orValue('')))
    - name: executing
      expression: >-
        variables.governed.filter(c,
          c.?lifecycle.?postStart.?exec.hasValue() || c.?lifecycle.?preStop.?exec.hasValue() ||
          c.?startupProbe.?exec.hasValue() || c.?livenessProbe.?exec.hasValue() || c.?readinessProbe.?exec.hasValue())

  validations:
    # A refusal shows only the first broken rule, and a faulty copier would also break the next one.
    - expression: >-
        size(variables.unwrapped.filter(c, 'copy-program' in c.?command.orValue([]))) == 0
      message: &copier >-
        exactly one init container must use the image {{ .Values.image.repository }} with the command
        [/usr/bin/althing, copy-program, /althing-bin/althing], and mount the volume althing-bin at /althing-bin.
        Its other mounts must not cover /usr/bin or lie inside one another
    - expression: size(variables.unwrapped) == 0
      messageExpression: >-
        'container ' + variables.unwrapped[0].name + ' must have the command [/althing-bin/althing, run, SUBJECT, --resume, --],' +
        ' and its own command in args. Before the --, it may add --kind=, --context=, --artifact=, --token-file=, --grace= and --tolerance=.' +
        ' The image of a sidecar can be listed in admission.exemptImages'
    - expression: size(variables.slow) == 0
      messageExpression: >-
        'container ' + variables.slow[0].name + ' may have at most --grace={{ $grace }} and --tolerance={{ $tolerance }}'
    - expression: size(variables.misdirected) == 0
      messageExpression: >-
        'container ' + variables.misdirected[0].name + ' must set ALTHING_URL to ' + {{ toJson $url }} + ' in env'
    - expression: size(variables.governed) == 0 || size(variables.copiers) == 1
      message: *copier
    - expression: >-
        size(variables.governed) == 0 || object.spec.?volumes.orValue([]).exists(v, v.name == 'althing-bin' && has(v.emptyDir))
      message: the volume althing-bin must be an emptyDir
    - expression: size(variables.unmounted) + size(variables.overwriting) == 0
      messageExpression: >-
        'container ' + (variables.unmounted + variables.overwriting)[0].name +
        ' must mount the whole volume althing-bin read-only at /althing-bin, and nothing over it'
    - expression: size(variables.premature) == 0
      messageExpression: >-
        'container ' + variables.premature[0].name + ' must come after the init container that copies the program'
    - expression: size(variables.watching) == 0
      messageExpression: >-
        'container ' + variables.watching[0].name + ' could replace the program, because it shares processes with' +
        ' the init container that copies it; remove shareProcessNamespace, hostPID or targetContainerName'
    - expression: size(variables.executing) == 0
      messageExpression: >-
        'container ' + variables.executing[0].name + ' has an exec probe or hook, which a vote would not stop;' +
        ' use httpGet, tcpSocket, grpc or sleep'
    - expression: >-
        size(variables.governed) == 0 ||
        !has(object.spec.hostAliases) && !object.spec.?dnsConfig.?nameservers.hasValue() && !object.spec.?dnsConfig.?searches.hasValue()
      message: hostAliases, and nameservers or searches in dnsConfig, could redirect the Althing server's name
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels: {{- include "althing.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: {{ toJson .Values.admission.actions }}
  matchResources:
    # Unlike a label of our own, a namespace's name can't be removed by those who may edit it.
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values: {{ toJson .Values.admission.namespaces }}
{{- end }}

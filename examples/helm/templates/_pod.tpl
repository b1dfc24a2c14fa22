{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* What the node and its backup service have in common. */}}
{{- define "holdfast.nodeSettings" -}}
{{ include "holdfast.containerSettings" . }}
env:
  - name: HOLDFAST_NODE
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: HOLDFAST_HOST
    value: $(HOLDFAST_NODE).{{ include "holdfast.podDomain" . }}
  - {name: TMPDIR, value: /var/tmp}
  {{- /* Not the setting `insecure`, which an image of 0.5 would reject. */}}
  {{- if .Values.insecure }}
  - {name: HOLDFAST_INSECURE, value: "1"}
  {{- end }}
  {{- include "holdfast.loginEnv" . | nindent 2 }}
volumeMounts:
  - {name: config, mountPath: /etc/holdfast, readOnly: true}
  - {name: scratch, mountPath: /var/tmp}
  {{- include "holdfast.secretMounts" (list . "tls" "auth" "backup") | indent 2 }}
{{- end }}

{{/* The StatefulSet's pod template. */}}
{{- define "holdfast.pod" -}}
metadata:
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
    app.kubernetes.io/component: server
    {{- with .Values.podLabels }}{{ toYaml . | nindent 4 }}{{ end }}
  annotations:
    checksum/config: {{ include "holdfast.config" . | sha256sum }}
    kubectl.kubernetes.io/default-container: holdfast
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- include "holdfast.podSettings" . | nindent 2 }}
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ . | quote }}
  {{- end }}
  terminationGracePeriodSeconds: 60
  {{- $selector := dict "matchLabels" (include "holdfast.selectorLabels" . | fromYaml) }}
  {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
  affinity:
    podAntiAffinity:
      {{- if eq .Values.podAntiAffinity "required" }}
      requiredDuringSchedulingIgnoredDuringExecution: {{- list $apart | toYaml | nindent 8 }}
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm: {{- toYaml $apart | nindent 12 }}
      {{- end }}
  topologySpreadConstraints:
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector: {{- toYaml $selector | nindent 8 }}
  containers:
    - name: holdfast
      command: [holdfastd]
      {{- include "holdfast.nodeSettings" . | nindent 6 }}
        - {name: data, mountPath: /var/lib/holdfast}
      ports:
        - {name: client, containerPort: 2379}
        - {name: peer, containerPort: 2380}
        - {name: metrics, containerPort: 2381}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      {{- /* A node opens its ports only after its databases, and closes them again while it restores an archive. A restart
             would speed up neither, so the startup probe waits for a day, and with a restore until the node serves. */}}
      startupProbe:
        httpGet: {port: metrics, path: {{ empty .Values.restore.from | ternary "/livez" "/readyz?exclude=non_learner" | quote }}}
        periodSeconds: 2
        timeoutSeconds: 10
        failureThreshold: 43200
      livenessProbe:
        httpGet: {port: metrics, path: /livez}
        periodSeconds: 10
        timeoutSeconds: 10
        failureThreshold: 6
      readinessProbe:
        httpGet: {port: metrics, path: "/readyz?exclude=non_learner&include=caught_up"}
        {{- /* These versions ignore minReadySeconds in a `Parallel` rollout. */}}
        {{- if and (gt (int .Values.replicas) 1) (semverCompare "<1.34.0-0" .Capabilities.KubeVersion.Version) }}
        initialDelaySeconds: 30
        {{- end }}
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 3
      {{- /* The Service routes new connections to a terminating pod until every kube-proxy has learned of it. */}}
      lifecycle:
        preStop: {sleep: {seconds: 10}}
    {{- if .Values.backup.to }}
    - name: backup
      command: [holdfastctl, backup, run]
      {{- include "holdfast.nodeSettings" . | nindent 6 }}
      resources: {{- toYaml .Values.backup.resources | nindent 8 }}
    {{- end }}
  volumes:
    - name: config
      configMap: {name: {{ include "holdfast.fullname" . }}}
    - name: scratch
      emptyDir: {}
    {{- include "holdfast.secretVolumes" (list . "tls" "auth" "backup") | indent 4 }}
{{- end }}

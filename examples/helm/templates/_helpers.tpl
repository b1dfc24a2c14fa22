{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* 52 characters, because Kubernetes derives a label value from a StatefulSet's name. */}}
{{- define "holdfast.fullname" -}}
{{- $name := contains .Chart.Name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) }}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "holdfast.clientHost" -}}
{{ include "holdfast.fullname" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The domain of the pods' hostnames. */}}
{{- define "holdfast.podDomain" -}}
{{ include "holdfast.fullname" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "holdfast.scheme" -}}
{{ eq (include "holdfast.tlsMode" (list . "client_tls")) "off" | ternary "http" "https" }}
{{- end }}

{{/* "true" or empty. With `--reuse-values`, a release of an older chart lacks the value. */}}
{{- define "holdfast.installsGuard" -}}
{{- if ne (toString .Values.installQuorumGuard) "false" }}true{{ end }}
{{- end }}

{{/* How many pods a scale-in may remove. A partition or a fixed voter count may have two of its three votes on them. */}}
{{- define "holdfast.scaleInStep" -}}
{{- $config := .Values.config | default dict }}
{{- or $config.partitions ($config.membership | default dict).voters | empty | ternary 2 1 }}
{{- end }}

{{/* OpenShift assigns IDs from the namespace's range and rejects the image's, unless it has admitted them before. */}}
{{- define "holdfast.podSecurityContext" -}}
{{- $context := deepCopy (.Values.podSecurityContext | default dict) }}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "holdfast.fullname" .) }}
{{- $admitted := and (dig "status" "replicas" 0 $running) (dig "spec" "template" "spec" "securityContext" "runAsUser" 0 $running) }}
{{- range $id := list "runAsUser" "runAsGroup" "fsGroup" }}
{{- if and (not $admitted) (eq (get $context $id | int) 999) }}{{ $_ := unset $context $id }}{{ end }}
{{- end }}
{{- end }}
{{- toYaml $context }}
{{- end }}

{{- define "holdfast.releaseLabels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "holdfast.selectorLabels" -}}
{{ include "holdfast.releaseLabels" . }}
app.kubernetes.io/component: server
{{- end }}

{{- define "holdfast.labels" -}}
{{ include "holdfast.releaseLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* What the pods of the StatefulSet and of `helm test` have in common. */}}
{{- define "holdfast.podSettings" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- include "holdfast.podSecurityContext" . | nindent 2 }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "holdfast.containerSettings" -}}
{{- $repository := required "image.repository is required: the name of your copy of the release image" .Values.image.repository -}}
image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* With these variables, holdfastctl logs in as root. */}}
{{- define "holdfast.loginEnv" -}}
{{- if include "holdfast.authSecret" . -}}
- {name: HOLDFASTCTL_USER, value: root}
- {name: HOLDFASTCTL_PASSWORD_FILE, value: /secrets/auth/password}
{{- end }}
{{- end }}

{{/* YAML that maps each directory in /secrets to the name of its Secret, or to "". */}}
{{- define "holdfast.secrets" -}}
tls: {{ include "holdfast.tlsSecret" . | quote }}
auth: {{ include "holdfast.authSecret" . | quote }}
backup: {{ .Values.backup.existingSecret | default "" | quote }}
{{- end }}

{{/*
These two take the context, followed by the directories. Secrets are whole directories, because the kubelet never updates
a subPath.
*/}}
{{- define "holdfast.secretMounts" -}}
{{- $secrets := include "holdfast.secrets" (first .) | fromYaml }}
{{- range $name := rest . }}
{{- if get $secrets $name }}
- {name: {{ $name }}, mountPath: /secrets/{{ $name }}, readOnly: true}
{{- end }}
{{- end }}
{{- end }}

{{- define "holdfast.secretVolumes" -}}
{{- $secrets := include "holdfast.secrets" (first .) | fromYaml }}
{{- range $name := rest . }}
{{- with get $secrets $name }}
- name: {{ $name }}
  secret:
    secretName: {{ . | quote }}
    defaultMode: 288 # 0440
    {{- if eq $name "auth" }}
    items: [{key: {{ include "holdfast.passwordKey" (first $) | quote }}, path: password}]
    {{- end }}
{{- end }}
{{- end }}
{{- end }}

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
{{ empty .Values.tls.existingSecret | ternary "http" "https" }}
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
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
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
{{- if .Values.auth.existingSecret -}}
- {name: HOLDFASTCTL_USER, value: root}
- {name: HOLDFASTCTL_PASSWORD_FILE, value: /secrets/auth/password}
{{- end }}
{{- end }}

{{/* These two take a part of the values. Secrets are whole directories, because the kubelet never updates a subPath. */}}
{{- define "holdfast.secretMounts" -}}
{{- range $name := list "tls" "auth" "backup" }}
{{- if dig $name "existingSecret" "" $ }}
- {name: {{ $name }}, mountPath: /secrets/{{ $name }}, readOnly: true}
{{- end }}
{{- end }}
{{- end }}

{{- define "holdfast.secretVolumes" -}}
{{- range $name := list "tls" "auth" "backup" }}
{{- with dig $name "existingSecret" "" $ }}
- name: {{ $name }}
  secret:
    secretName: {{ . | quote }}
    defaultMode: 288 # 0440
    {{- if eq $name "auth" }}
    items: [{key: {{ $.auth.passwordKey | quote }}, path: password}]
    {{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if .Values.prometheusRule.enabled -}}
{{- $rules := .Files.Get "files/alerts.yml" -}}
{{- if not (fromYaml $rules).groups -}}
{{- fail "files/alerts.yml has no rules; expected a symbolic link to etc/monitoring/alerts.yml, or a copy of that file" -}}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
    {{- with .Values.prometheusRule.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec: {{- $rules | nindent 2 }}
{{- end }}

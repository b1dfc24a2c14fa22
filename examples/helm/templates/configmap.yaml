{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
data:
  holdfast.conf: |
    {{- include "holdfast.config" . | nindent 4 }}
    {{- if gt (int .Values.replicas) 1 }}
    expect = {{ .Values.replicas }};
    {{- end }}

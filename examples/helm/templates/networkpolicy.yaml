{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "holdfast.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: peer}]
      from:
        - podSelector:
            matchLabels: {{- include "holdfast.selectorLabels" . | nindent 14 }}
    - ports: [{port: client}]
      from:
        - podSelector:
            matchLabels: {{- include "holdfast.releaseLabels" . | nindent 14 }}
        {{- with .Values.networkPolicy.clients }}{{ toYaml . | nindent 8 }}{{ end }}
    - ports: [{port: metrics}] # probes and metrics, but no keys
{{- end }}

{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "holdfast.fullname" . }}-test
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "holdfast.podSettings" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: status
      {{- include "holdfast.containerSettings" . | nindent 6 }}
      command: [holdfastctl, status, --endpoints, "{{ include "holdfast.scheme" . }}://{{ include "holdfast.clientHost" . }}:2379"]
      env:
        {{- if eq (include "holdfast.scheme" .) "https" }}
        - {name: HOLDFASTCTL_CACERT, value: /secrets/tls/ca.crt}
        {{- end }}
        {{- if .Values.tls.clientCertificates }}
        - {name: HOLDFASTCTL_CERT, value: /secrets/tls/tls.crt}
        - {name: HOLDFASTCTL_KEY, value: /secrets/tls/tls.key}
        {{- end }}
        {{- include "holdfast.loginEnv" . | nindent 8 }}
      volumeMounts: {{- include "holdfast.secretMounts" (list . "tls" "auth") | indent 8 }}
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {cpu: 500m, memory: 128Mi}
  volumes: {{- include "holdfast.secretVolumes" (list . "tls" "auth") | indent 4 }}

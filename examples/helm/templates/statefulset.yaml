{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- include "holdfast.checkValues" . }}
{{- include "holdfast.checkSecurity" . }}
{{- include "holdfast.checkScaleIn" . }}
{{- include "holdfast.checkRollout" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
  annotations:
    checksum/pod: {{ include "holdfast.pod" . | sha256sum }}
    holdfast/scale-in-step: {{ include "holdfast.scaleInStep" . | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "holdfast.fullname" . }}-headless
  # No pod is ready without quorum, so they cannot wait for each other. quorum-guard.yaml makes a rollout wait instead.
  podManagementPolicy: Parallel
  # DNS caches may keep a pod's old address for this long, and the next pod to restart must find the new one.
  minReadySeconds: 30
  selector:
    matchLabels: {{- include "holdfast.selectorLabels" . | nindent 6 }}
  template: {{- include "holdfast.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size | quote }}

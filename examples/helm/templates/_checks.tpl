{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* Rejects combinations of values that the schema could not explain well. */}}
{{- define "holdfast.checkValues" -}}
{{- if eq (int .Values.replicas) 2 }}
{{- fail "replicas is 2, which tolerates no failure; expected 1, or at least 3" }}
{{- end }}
{{- if and (or .Values.backup.to .Values.restore.from) (not .Values.backup.existingSecret) }}
{{- fail "backup.to and restore.from need S3 credentials; expected backup.existingSecret" }}
{{- end }}
{{- if and .Values.restore.at (not .Values.restore.from) }}
{{- fail "restore.at is set without restore.from" }}
{{- end }}
{{- $backup := .Values.config.backup | default dict }}
{{- if and .Values.backup.to $backup.identity_file (not (hasKey $backup "encrypt_to")) }}
{{- fail "config.backup.identity_file is set, but new backups would be unencrypted; expected config.backup.encrypt_to, which may be empty" }}
{{- end }}
{{- if and .Values.tls.clientCertificates (not .Values.tls.existingSecret) }}
{{- fail "tls.clientCertificates needs a CA; expected tls.existingSecret" }}
{{- end }}
{{- end }}

{{/*
Rejects a scale-in that could lose quorum, because Kubernetes stops all surplus and outdated pods at once. Without a
ready pod there is no quorum to lose.
*/}}
{{- define "holdfast.checkScaleIn" -}}
{{- $name := include "holdfast.fullname" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $from := dig "spec" "replicas" 0 $running | int }}
{{- $to := int .Values.replicas }}
{{- if and (lt $to $from) (dig "status" "readyReplicas" 0 $running) }}
{{- $refusal := printf "scaling from %d to %d replicas could lose quorum" $from $to }}

{{- /* A partition or a fixed voter count may have two of its three votes on the surplus pods. */}}
{{- $step := or .Values.config.partitions (dig "membership" "voters" "" .Values.config) | empty | ternary 2 1 }}
{{- if or (lt $to 3) (gt (sub $from $to) $step) }}
{{- fail (printf "%s; remove at most %d at a time, and keep at least 3" $refusal $step) }}
{{- end }}

{{- if ne (dig "metadata" "annotations" "checksum/pod" "" $running) (include "holdfast.pod" . | sha256sum) }}
{{- fail (printf "%s, because this upgrade also restarts the other pods; change replicas separately" $refusal) }}
{{- end }}

{{- range $i := until $to }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $i) }}
{{- $ready := false }}
{{- range dig "status" "conditions" list $pod }}
{{- $ready = or $ready (and (eq .type "Ready") (eq .status "True")) }}
{{- end }}
{{- $current := eq (dig "metadata" "labels" "controller-revision-hash" "" $pod) $running.status.updateRevision }}
{{- if or (not $ready) (not $current) (dig "metadata" "deletionTimestamp" "" $pod) }}
{{- fail (printf "%s, because %s-%d is not ready or is about to restart" $refusal $name $i) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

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
{{- $backup := (.Values.config | default dict).backup | default dict }}
{{- if and .Values.backup.to $backup.identity_file (not (hasKey $backup "encrypt_to")) }}
{{- fail "config.backup.identity_file is set, but new backups would be unencrypted; expected config.backup.encrypt_to, which may be empty" }}
{{- end }}
{{- if and .Values.tls.clientCertificates (eq (include "holdfast.scheme" .) "http") }}
{{- fail "tls.clientCertificates needs TLS for clients; expected config.client_tls.mode to be accept or require" }}
{{- end }}
{{- if and .Values.tls.extraHosts .Values.tls.existingSecret }}
{{- fail "tls.extraHosts applies only to the generated certificate; add the hosts to that in tls.existingSecret" }}
{{- end }}
{{- end }}

{{/* Takes a pod. "true" or empty. */}}
{{- define "holdfast.isReady" -}}
{{- if not (dig "metadata" "deletionTimestamp" "" .) }}
{{- range dig "status" "conditions" list . }}
{{- if and (eq .type "Ready") (eq .status "True") }}true{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{/*
Stands in for quorum-guard.yaml until that is in force. A rollout goes from the highest ordinal down, so it would stop a
ready pod before it has repaired a lower one.
*/}}
{{- define "holdfast.checkRollout" -}}
{{- $name := include "holdfast.fullname" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $binding := list "ValidatingAdmissionPolicyBinding" (printf "%s-quorum-rollout" .Chart.Name) }}
{{- $created := and (include "holdfast.installsGuard" .) (include "without cluster-wide permissions, set installQuorumGuard=false" $binding) }}
{{- /* API servers take a moment to load a policy. */}}
{{- $guarded := and $created (lt $created (dateInZone "2006-01-02T15:04:05Z" (now | dateModify "-10s") "UTC")) }}
{{- $rolls := eq (dig "spec" "updateStrategy" "type" "" $running) "RollingUpdate" }}
{{- if and $rolls (not $guarded) (ne (dig "metadata" "annotations" "checksum/pod" "" $running) (include "holdfast.pod" . | sha256sum)) }}
{{- $unready := "" }}
{{- range $i := until (int $running.spec.replicas) }}
{{- $pod := printf "%s-%d" $name $i }}
{{- if not (include "holdfast.isReady" (lookup "v1" "Pod" $.Release.Namespace $pod)) }}
{{- $unready = $pod }}
{{- else if $unready }}
{{- fail (printf "this upgrade could lose quorum, because it restarts %s while %s is not ready; repair that pod first, or see \"Failures\" in docs/helm.md" $pod $unready) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/*
Rejects a scale-in that could lose quorum, because the votes of removed pods take a while to move. Without a
ready pod there is no quorum to lose.
*/}}
{{- define "holdfast.checkScaleIn" -}}
{{- $name := include "holdfast.fullname" . }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $from := dig "spec" "replicas" 0 $running | int }}
{{- $to := int .Values.replicas }}
{{- if and (lt $to $from) (dig "status" "readyReplicas" 0 $running) }}
{{- $refusal := printf "scaling from %d to %d replicas could lose quorum" $from $to }}

{{- $step := include "holdfast.scaleInStep" . | int }}
{{- if or (lt $to 3) (gt (sub $from $to) $step) }}
{{- fail (printf "%s; remove at most %d at a time, and keep at least 3" $refusal $step) }}
{{- end }}

{{- if ne (dig "metadata" "annotations" "checksum/pod" "" $running) (include "holdfast.pod" . | sha256sum) }}
{{- fail (printf "%s, because this upgrade also restarts the other pods; change replicas separately" $refusal) }}
{{- end }}

{{- range $i := until $to }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $i) }}
{{- $current := eq (dig "metadata" "labels" "controller-revision-hash" "" $pod) $running.status.updateRevision }}
{{- if or (not (include "holdfast.isReady" $pod)) (not $current) }}
{{- fail (printf "%s, because %s-%d is not ready or is about to restart" $refusal $name $i) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

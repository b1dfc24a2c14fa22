{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* Renders a value in libconfig's syntax. */}}
{{- define "holdfast.libconfig" -}}
{{- if kindIs "map" . -}}
{ {{- include "holdfast.libconfigSettings" . | nindent 4 }}
}
{{- else if kindIs "slice" . -}}
({{ range $i, $item := without . nil }}{{ if $i }}, {{ end }}{{ include "holdfast.libconfig" $item }}{{ end }})
{{- else if kindIs "string" . -}}
"{{ . | replace "\\" "\\\\" | replace "\"" "\\\"" | replace "\n" "\\n" }}"
{{- else -}}
{{ toJson . }}
{{- end }}
{{- end }}

{{/* YAML reads an unquoted off as false, also where it is a word. */}}
{{- define "holdfast.libconfigSettings" -}}
{{- $lines := list }}
{{- range $name, $value := . }}
{{- if and (has $name (list "mode" "client_certificates")) (kindIs "bool" $value) }}
{{- if $value }}{{ fail (printf "%s under config is true or on; expected off, accept or require" $name) }}{{ end }}
{{- $value = "off" }}
{{- end }}
{{- if not (kindIs "invalid" $value) }}
{{- $lines = append $lines (printf "%s = %s;" $name (include "holdfast.libconfig" $value)) }}
{{- end }}
{{- end }}
{{- join "\n" $lines }}
{{- end }}

{{/* Removes the nulls from a map and the maps in it, so that they leave the chart's defaults alone. */}}
{{- define "holdfast.dropNulls" -}}
{{- range $name, $value := . }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $ $name }}{{ end }}
{{- if kindIs "map" $value }}{{ include "holdfast.dropNulls" $value }}{{ end }}
{{- end }}
{{- end }}

{{/* Pod IP addresses are reused, so only the cluster name keeps an empty node from joining another release. */}}
{{- define "holdfast.clusterName" -}}
{{- $name := printf "%s.%s" (include "holdfast.fullname" .) .Release.Namespace }}
{{- gt (len $name) 63 | ternary (printf "%s-%s" (trunc 54 $name) (sha256sum $name | trunc 8)) $name }}
{{- end }}

{{/* holdfast.conf without `expect`, so that it does not change with the number of replicas. */}}
{{- define "holdfast.config" -}}
{{- $name := include "holdfast.fullname" . }}
{{- $domain := include "holdfast.podDomain" . }}
{{- $service := printf "%s.%s" $name .Release.Namespace }}
{{- $config := dict
      "cluster" (include "holdfast.clusterName" .)
      "listen_client" "[::]:2379"
      "listen_peer" "[::]:2380"
      "listen_metrics" "[::]:2381"
      "membership" (dict "voters" "auto" "heal_after_s" 15 "remove_after_s" 60)
      "web" (dict "hosts" (printf "%s %s %s.svc %s" $name $service $service (include "holdfast.clientHost" .))) }}

{{- if eq (int .Values.replicas) 1 }}
{{- $_ := set $config "members" (list (dict "name" (printf "%s-0" $name) "peer" (printf "%s-0.%s:2380" $name $domain))) }}
{{- else }}
{{- $_ := set $config "discovery_srv" (printf "_peer._tcp.%s" $domain) }}
{{- end }}

{{- $files := dict "cert_file" "/secrets/tls/tls.crt" "key_file" "/secrets/tls/tls.key" "ca_file" "/secrets/tls/ca.crt" }}
{{- if eq (include "holdfast.scheme" .) "https" }}
{{- $clients := dict "client_certificates" (.Values.tls.clientCertificates | ternary "require" "off") }}
{{- $_ := set $config "client_tls" (merge $clients (.Values.tls.clientCertificates | ternary $files (omit $files "ca_file"))) }}
{{- end }}
{{- if ne (include "holdfast.tlsMode" (list . "peer_tls")) "off" }}
{{- /* The CA may also sign for other workloads, so peers must have a certificate for this release's pods. */}}
{{- $_ := set $config "peer_tls" (merge (dict "allowed_names" (printf "%s-0.%s" $name $domain)) $files) }}
{{- end }}

{{- if include "holdfast.authSecret" . }}
{{- $_ := set $config "auth" (dict "root_password_file" "/secrets/auth/password") }}
{{- end }}

{{- if or .Values.backup.to .Values.restore.from }}
{{- $backup := dict "s3_credentials_file" "/secrets/backup/credentials" }}
{{- range $setting, $value := dict "to" .Values.backup.to "s3_endpoint" .Values.backup.endpoint "s3_region" .Values.backup.region
                                   "restore_from" .Values.restore.from "restore_at" .Values.restore.at }}
{{- if $value }}{{ $_ := set $backup $setting $value }}{{ end }}
{{- end }}
{{- if include "holdfast.authSecret" . }}
{{- $backup = merge $backup (dict "user" "root" "password_file" $config.auth.root_password_file) }}
{{- end }}
{{- $_ := set $config "backup" $backup }}
{{- end }}

{{- $overrides := deepCopy (.Values.config | default dict) }}
{{- include "holdfast.dropNulls" $overrides }}
{{- include "holdfast.libconfigSettings" (mustMergeOverwrite $config $overrides) }}
{{- end }}

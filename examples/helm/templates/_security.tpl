{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* Which credentials a release uses, and whether it may change to them. secrets.yaml creates the generated ones. */}}

{{/* "true" if Helm can see the cluster. Otherwise every lookup is empty, whereas a real list at least has a kind. */}}
{{- define "holdfast.seesCluster" -}}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}true{{ end }}
{{- end }}

{{/* The prefix of the generated Secrets' names. */}}
{{- define "holdfast.generated" -}}
{{ include "holdfast.fullname" . }}-generated
{{- end }}

{{/* Takes the context and "client_tls" or "peer_tls". YAML reads an unquoted off as false. */}}
{{- define "holdfast.tlsMode" -}}
{{- $values := (first .).Values }}
{{- $mode := get (get ($values.config | default dict) (last .) | default dict) "mode" }}
{{- $default := and $values.insecure (not $values.tls.existingSecret) | empty | ternary "require" "off" }}
{{- kindIs "bool" $mode | ternary "off" ($mode | default $default) }}
{{- end }}

{{/* The name of the Secret with the certificate; empty: there is no TLS. */}}
{{- define "holdfast.tlsSecret" -}}
{{- if .Values.tls.existingSecret }}
{{- .Values.tls.existingSecret }}
{{- else if ne (include "holdfast.tlsMode" (list . "client_tls")) "off" }}
{{- include "holdfast.generated" . }}-tls
{{- else if ne (include "holdfast.tlsMode" (list . "peer_tls")) "off" }}
{{- include "holdfast.generated" . }}-tls
{{- end }}
{{- end }}

{{/* The volumes of the running StatefulSet, as JSON. */}}
{{- define "holdfast.runningVolumes" -}}
{{- lookup "apps/v1" "StatefulSet" .Release.Namespace (include "holdfast.fullname" .) | dig "spec" "template" "spec" "volumes" list | toJson }}
{{- end }}

{{/*
The name of the Secret with the root password; empty: there is none. A password enables authentication and replaces
root's, so none is generated for a release that admits clients in another way. But a release keeps one that it has,
because authentication stays enabled and the pods must log in.
*/}}
{{- define "holdfast.authSecret" -}}
{{- $generated := printf "%s-root" (include "holdfast.generated" .) }}
{{- $config := .Values.config | default dict }}
{{- $auth := $config.auth | default dict }}
{{- $certificates := or .Values.tls.clientCertificates (eq (get ($config.client_tls | default dict) "client_certificates" | toString) "require") }}
{{- if .Values.auth.existingSecret }}
{{- .Values.auth.existingSecret }}
{{- else if .Values.insecure }}
{{- if contains (quote $generated) (include "holdfast.runningVolumes" .) }}{{ $generated }}{{ end }}
{{- else if or (not (or $certificates $auth.root_password_file)) (lookup "v1" "Secret" .Release.Namespace $generated) }}
{{- $generated }}
{{- end }}
{{- end }}

{{- define "holdfast.passwordKey" -}}
{{ empty .Values.auth.existingSecret | ternary "password" .Values.auth.passwordKey }}
{{- end }}

{{/*
Takes a holdfast.conf that any version of this chart has rendered. Returns YAML: `peers` is the mode of peer TLS, and
`open` says what holdfastd would refuse to expose without HOLDFAST_INSECURE. With `locksOutRoot` it would never start.
*/}}
{{- define "holdfast.exposure" -}}
{{- $groups := dict }}
{{- range $name := list "peer_tls" "client_tls" "auth" }}
{{- $_ := set $groups $name (regexFind (printf "(?ms)^%s = \\{$.*?^\\};" $name) $) }}
{{- end }}
{{- $modes := dict }}
{{- range $name, $text := omit $groups "auth" }}
{{- $default := regexMatch " cert_file = \"[^\"]" $text | ternary "require" "off" }}
{{- $_ := set $modes $name (regexFind " mode = \"[a-z]+" $text | trimPrefix " mode = \"" | default $default) }}
{{- end }}
{{- $password := regexMatch " root_password_file = \"[^\"]" $groups.auth }}
{{- $required := contains " required = true" $groups.auth }}
{{- $plaintext := or (ne $modes.client_tls "require") (regexMatch "(?m)^listen_client = .*http://(\\[::\\]|0\\.0\\.0\\.0)" $) }}
{{- $certificate := and (not $plaintext) (contains " client_certificates = \"require\"" $groups.client_tls) }}
{{- $anonymous := or (eq $modes.client_tls "off") (regexMatch " (client_certificates = \"off\"|name_is_user = false)" $groups.client_tls) }}
{{- $open := list }}
{{- if not (or $password $required $certificate) }}
{{- $open = append $open "clients need neither a login nor a certificate" }}
{{- end }}
{{- if or (ne $modes.peer_tls "require") (contains " verify = false" $groups.peer_tls) }}
{{- $open = append $open "peers need no verified TLS" }}
{{- end }}
{{- dict "peers" $modes.peer_tls "open" (join " and " $open) "locksOutRoot" (and $required $anonymous (not $password)) | toYaml }}
{{- end }}

{{/* Takes the context and the name of a Secret. Returns the certificates in its ca.crt, each as one word. */}}
{{- define "holdfast.authorities" -}}
{{- $file := lookup "v1" "Secret" (first .).Release.Namespace (last .) | dig "data" "ca.crt" "" | b64dec | nospace }}
{{- regexFindAll "BEGINCERTIFICATE-+[^-]+" $file -1 | join " " }}
{{- end }}

{{/*
Rejects a change to a TLS Secret that has no CA in common with the pods' present one, as when an upgrade omits
tls.existingSecret. A missing Secret of the user's passes, because cert-manager may be about to create it.
*/}}
{{- define "holdfast.checkAuthority" -}}
{{- $next := include "holdfast.tlsSecret" . }}
{{- range include "holdfast.runningVolumes" . | fromJsonArray }}
{{- if and (eq .name "tls") (ne (dig "secret" "secretName" $next .) $next) }}
{{- $old := include "holdfast.authorities" (list $ .secret.secretName) }}
{{- $new := include "holdfast.authorities" (list $ $next) }}
{{- $shared := false }}
{{- range splitList " " $old }}{{ $shared = or $shared (has . (splitList " " $new)) }}{{ end }}
{{- if and $old (not $shared) (or $new (not $.Values.tls.existingSecret)) }}
{{- fail (printf "the Secret %s would replace %s, but they have no CA in common, so restarted pods could not reach the others; keep tls.existingSecret as it was, or see \"Your own Secrets\" in docs/helm.md" $next .secret.secretName) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Rejects a release that would not start, and an upgrade that would lock out its clients or split its peers. */}}
{{- define "holdfast.checkSecurity" -}}
{{- $name := include "holdfast.fullname" . }}
{{- $next := include "holdfast.exposure" (include "holdfast.config" .) | fromYaml }}
{{- $guide := "see \"Securing an open release\" in docs/helm.md" }}
{{- if $next.locksOutRoot }}
{{- fail "config.auth.required would lock out root, so the nodes would refuse to start; expected auth.existingSecret with root's password, or client certificates that name users" }}
{{- end }}
{{- if and $next.open (not .Values.insecure) }}
{{- fail (printf "with these values, %s, so the nodes would refuse to start. Either remove the settings under `config` that weaken TLS or authentication, or add `--set insecure=true` to run an open cluster; to migrate, %s" $next.open $guide) }}
{{- end }}

{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $file := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "holdfast.conf" "" }}
{{- if and $running $file }}
{{- $now := include "holdfast.exposure" $file | fromYaml }}
{{- $declared := contains "HOLDFAST_INSECURE" (toJson $running.spec.template) }}
{{- $generates := contains (include "holdfast.generated" .) (print (include "holdfast.tlsSecret" .) (include "holdfast.authSecret" .)) }}
{{- $modes := list $now.peers $next.peers }}
{{- $splits := and (has "off" $modes) (has "require" $modes) (gt (int $running.spec.replicas) 0) }}
{{- if and $now.open (not .Values.insecure) (or $splits (and $generates (not $declared))) }}
{{- fail (printf "this release is open (%s), and securing it in one upgrade would lock out its clients or peers. Nothing was changed. Add `--set insecure=true` to upgrade it as it is; then %s" $now.open $guide) }}
{{- end }}
{{- if $splits }}
{{- fail (printf "peer TLS would change from %s to %s, and restarted pods could not reach the others; first upgrade with config.peer_tls.mode=accept" $now.peers $next.peers) }}
{{- end }}
{{- if and (not (has "off" $modes)) (dig "status" "readyReplicas" 0 $running) }}
{{- include "holdfast.checkAuthority" . }}
{{- end }}
{{- /* Going back to "accept" is safe at any time, because it reaches peers in both other modes. */}}
{{- $restarted := eq (dig "status" "updatedReplicas" 0 $running | int) (int $running.spec.replicas) }}
{{- $observed := eq (dig "status" "observedGeneration" 0 $running | int) (int $running.metadata.generation) }}
{{- if and (eq $now.peers "accept") (ne $next.peers "accept") (not (and $restarted $observed)) }}
{{- fail (printf "peer TLS cannot change to %s until all pods accept both TLS and plaintext; wait for `kubectl rollout status statefulset/%s`" $next.peers $name) }}
{{- end }}
{{- end }}
{{- end }}

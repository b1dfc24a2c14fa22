{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- /*
The generated credentials. Each Secret is a hook that is rendered only when it must be written. So it belongs to no
revision: like the volumes, it is untouched by `helm rollback` and `helm uninstall`.
*/ -}}
{{- define "holdfast.generatedSecret" -}}
{{- $ := first . -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ last . }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "holdfast.releaseLabels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
{{- end }}

{{- $name := include "holdfast.fullname" . }}
{{- $namespace := .Release.Namespace }}
{{- $caName := printf "%s-ca" (include "holdfast.generated" .) }}
{{- $tlsName := printf "%s-tls" (include "holdfast.generated" .) }}
{{- $rootName := printf "%s-root" (include "holdfast.generated" .) }}
{{- $generatesTLS := and (include "holdfast.tlsSecret" .) (not .Values.tls.existingSecret) }}
{{- $generatesRoot := and (include "holdfast.authSecret" .) (not .Values.auth.existingSecret) }}

{{- if and (or $generatesTLS $generatesRoot) (not (include "holdfast.seesCluster" .)) }}
{{- fail "the chart is being rendered without access to the cluster (helm template, Argo CD, --dry-run=client), so it would generate a new CA and root password each time. Set tls.existingSecret and auth.existingSecret, or insecure=true for an open cluster, which a release that already runs without TLS needs. To preview `helm install` or `helm upgrade`, use --dry-run=server" }}
{{- end }}

{{- if and $generatesRoot (not (lookup "v1" "Secret" $namespace $rootName)) }}
---
{{ include "holdfast.generatedSecret" (list . $rootName) }}
data:
  password: {{ randAlphaNum 32 | b64enc }}
{{- end }}

{{- if $generatesTLS }}
{{- $caDays := 10950 }}
{{- $certificateDays := 3650 }}
{{- $service := printf "%s.%s" $name $namespace }}
{{- $hosts := list (printf "*.%s" (include "holdfast.podDomain" .)) (include "holdfast.clientHost" .) (printf "%s.svc" $service) $service $name "localhost" }}
{{- $addresses := list "127.0.0.1" "::1" }}
{{- range .Values.tls.extraHosts }}
{{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $hosts = append $hosts . }}{{ end }}
{{- end }}
{{- $covers := concat $hosts $addresses | join " " }}

{{- /* Templates cannot parse a certificate, so annotations say what it covers and when half its life is over. */}}
{{- $present := lookup "v1" "Secret" $namespace $tlsName }}
{{- $noted := dig "metadata" "annotations" dict $present }}
{{- if or (ne (get $noted "holdfast/hosts") $covers) (ge (dateInZone "2006-01-02" now "UTC") (get $noted "holdfast/renew-from")) }}
{{- $ca := dict }}
{{- with lookup "v1" "Secret" $namespace $caName }}
{{- $ca = buildCustomCert (get .data "tls.crt") (get .data "tls.key") }}
{{- else }}
{{- $replicas := lookup "apps/v1" "StatefulSet" $namespace $name | dig "spec" "replicas" 0 }}
{{- if or $present (and $replicas (contains (quote $tlsName) (include "holdfast.runningVolumes" .))) }}
{{- fail (printf "the Secret %s is missing, and neither clients nor peers would trust a new CA; restore it, or scale to 0 and delete the Secret %s too" $caName $tlsName) }}
{{- end }}
{{- $ca = genCAWithKey (printf "%s CA" $name) $caDays (genPrivateKey "ecdsa") }}
---
{{ include "holdfast.generatedSecret" (list . $caName) }}
type: kubernetes.io/tls
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}
{{- end }}
{{- $certificate := genSignedCertWithKey $name $addresses $hosts $certificateDays $ca (genPrivateKey "ecdsa") }}
---
{{ include "holdfast.generatedSecret" (list . $tlsName) }}
    holdfast/hosts: {{ quote $covers }}
    holdfast/renew-from: {{ dateInZone "2006-01-02" (now | dateModify (printf "%dh" (mul $certificateDays 12))) "UTC" | quote }}
type: kubernetes.io/tls
data:
  ca.crt: {{ dig "data" "ca.crt" (b64enc $ca.Cert) $present }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
{{- end }}
{{- end }}

{{- /* SPDX-License-Identifier: Apache-2.0 */ -}}
{{- /*
The StatefulSet controller ignores the disruption budget, and with `Parallel` it deletes a pod whatever the state of
those with lower ordinals. These admission policies reject such a deletion, and the controller tries again later.

They name no release, and serve all releases in the Kubernetes cluster. Like a CRD, they are created if they are missing
and never changed or removed, so they also cover a rollback to an older chart. Removing them would be harmful besides:
an API server never resumes watching a built-in `paramKind` after the last policy that used it has gone. A changed rule
therefore needs a new name.
*/ -}}
{{- define "holdfast.guardPolicies" -}}
rollout:
  paramKind: {apiVersion: apps/v1, kind: StatefulSet}
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [pods]}]
  matchConditions:
    - name: owned
      expression: oldObject.metadata.?ownerReferences.orValue([]).exists(o, o.uid == params.metadata.uid)
    - name: meant-to-run
      expression: params.spec.replicas > 0 && !has(params.metadata.deletionTimestamp)
    - name: serving
      expression: {{ include "holdfast.guardIsServing" . | quote }}
    - name: replaced-or-surplus
      expression: >-
        {{ include "holdfast.guardIsController" . }} ||
        params.metadata.generation != params.status.?observedGeneration.orValue(0) ||
        oldObject.metadata.labels[?'controller-revision-hash'] != params.status.?updateRevision
  validations:
    # Not availableReplicas: the controller's backoff can displace its timer for minReadySeconds, and stall the rollout.
    - expression: params.status.?readyReplicas.orValue(0) >= [params.spec.replicas, params.status.replicas].max()
      message: stopping this pod could cost holdfast its quorum; all pods must be ready first

# A StatefulSet counts a pod that a drain has evicted as ready until it exits. The controller then creates the
# successor and deletes the next pod before it corrects the count. So this policy looks at the pods themselves, from the
# eviction until the kubelet or the scheduler has reported on the successor.
overlap:
  paramKind: {apiVersion: v1, kind: Pod}
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [pods]}]
  matchConditions:
    - name: sibling
      expression: oldObject.metadata.?ownerReferences == params.metadata.?ownerReferences
    - name: serving
      expression: {{ include "holdfast.guardIsServing" . | quote }}
    - name: by-the-controller
      expression: {{ include "holdfast.guardIsController" . | quote }}
  validations:
    - expression: >-
        !has(params.metadata.deletionTimestamp) &&
        params.status.?conditions.orValue([]).exists(c, c.type == 'Ready' || (c.type == 'PodScheduled' && c.status == 'False'))
      message: stopping this pod could cost holdfast its quorum, because another one is being replaced

# The rules of holdfast.checkScaleIn, for `helm rollback` and for tools that only render the chart.
scale-in:
  matchConstraints:
    resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets]}]
  matchConditions:
    - name: shrinks
      expression: object.spec.replicas > 0 && object.spec.replicas < oldObject.spec.replicas
    - name: has-quorum
      expression: oldObject.status.?readyReplicas.orValue(0) > 0
  validations:
    - expression: >-
        object.spec.replicas >= 3 && oldObject.spec.replicas - object.spec.replicas <=
        int(oldObject.metadata.?annotations[?'holdfast/scale-in-step'].orValue('2'))
      message: this scale-in could cost holdfast its quorum; remove fewer pods at a time, and keep at least 3
    - expression: >-
        object.spec.template == oldObject.spec.template &&
        oldObject.status.?updatedReplicas.orValue(0) == oldObject.status.replicas
      message: this scale-in could cost holdfast its quorum, because the other pods restart too; change replicas separately

# Helm writes the ConfigMap even if the StatefulSet is rejected. The running pods might not restart with that file, and
# with the file for one replica, an empty pod 0 would create a second cluster. The file ends with `expect`, unless it is 1.
scale-in-config:
  paramKind: {apiVersion: apps/v1, kind: StatefulSet}
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [configmaps]}]
  matchConditions:
    - name: same-release
      expression: object.metadata.name == params.metadata.name
    - name: has-quorum
      expression: params.status.?readyReplicas.orValue(0) > 0
  variables:
    - name: files
      expression: >-
        [oldObject, object].map(o, o.?data[?'holdfast.conf'].orValue('').split('\nexpect = '))
    - name: replicas
      expression: >-
        variables.files.map(parts, size(parts) == 1 ? 1 : int(parts[1].find('[0-9]+')))
  validations:
    - expression: >-
        variables.replicas[1] >= variables.replicas[0] || variables.replicas[1] >= params.spec.replicas ||
        variables.files[0][0] == variables.files[1][0]
      message: this scale-in could cost holdfast its quorum, because the configuration changes too
{{- end }}

{{- /*
A pod that is not ready may always go, so that a bad revision can be replaced. So may one that is deleted by force, as
when its Kubernetes node is gone. Force shows as a grace period of 0, which a pod without a node gets anyway.
*/}}
{{- define "holdfast.guardIsServing" -}}
!has(oldObject.metadata.deletionTimestamp) &&
!(has(oldObject.spec.nodeName) && request.options.?gracePeriodSeconds.orValue(1) == 0) &&
oldObject.status.?conditions.orValue([]).exists(c, c.type == 'Ready' && c.status == 'True')
{{- end }}

{{- define "holdfast.guardIsController" -}}
request.userInfo.username in ['system:serviceaccount:kube-system:statefulset-controller', 'system:kube-controller-manager']
{{- end }}

{{- /* Takes a kind and a name, and returns its creation time, if any. Helm prints this template's name if it may not look. */}}
{{- define "without cluster-wide permissions, set installQuorumGuard=false" -}}
{{- lookup "admissionregistration.k8s.io/v1" (first .) "" (last .) | dig "metadata" "creationTimestamp" "" }}
{{- end }}

{{- if include "holdfast.installsGuard" . }}
{{- $selector := dict "matchLabels" (dict "app.kubernetes.io/name" .Chart.Name) }}
{{- $annotations := dict "helm.sh/resource-policy" "keep" }}
{{- if include "holdfast.seesCluster" . }}
{{- $annotations = dict "helm.sh/hook" "pre-install,pre-upgrade" }}
{{- end }}
{{- range $rule, $policy := include "holdfast.guardPolicies" . | fromYaml }}
{{- $name := printf "%s-quorum-%s" $.Chart.Name $rule }}
{{- $_ := set $policy.matchConstraints "objectSelector" $selector }}
{{- $binding := dict "policyName" $name "validationActions" (list "Deny") }}
{{- if $policy.paramKind }}
{{- $_ := set $binding "paramRef" (dict "selector" $selector "parameterNotFoundAction" "Allow") }}
{{- end }}
{{- range $kind, $spec := dict "ValidatingAdmissionPolicy" $policy "ValidatingAdmissionPolicyBinding" $binding }}
{{- if not (include "without cluster-wide permissions, set installQuorumGuard=false" (list $kind $name)) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ $name }}
  labels:
    app.kubernetes.io/name: {{ $.Chart.Name }}
  annotations: {{- toYaml $annotations | nindent 4 }}
spec: {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

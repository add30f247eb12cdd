{{- /*
Refuses an upgrade that would change the names or the selectors. Under other names, the nodes would start with empty
volumes. The annotation `troupe/chart` tells the aliases in a release apart.
*/}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- $selector := .spec.selector.matchLabels | default dict }}
{{- $isInRelease := and (hasKey $selector "troupe/group") (eq (get $selector "app.kubernetes.io/instance") $.Release.Name) }}
{{- if and $isInRelease (eq (dig "metadata" "annotations" "troupe/chart" "" .) $.Chart.Name) }}
{{- $app := get $selector "app.kubernetes.io/name" }}
{{- $name := trimSuffix "-peers" .spec.serviceName }}
{{- if or (ne $app (include "troupe.appName" $)) (ne $name (include "troupe.name" $)) }}
{{- fail (printf "an upgrade cannot change the name or the selector of the StatefulSet %s. In the values of %s, set nameOverride=%s and fullnameOverride=%s. If that StatefulSet belongs to another alias, first upgrade without %s" .metadata.name $.Chart.Name $app $name $.Chart.Name) }}
{{- end }}
{{- end }}
{{- end }}

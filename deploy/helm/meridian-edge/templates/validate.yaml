{{- /* The checks that values.schema.json cannot make, or could not explain. */}}
{{- $_ := required "set region to the region's name, as in the GTMs' `regions`" .Values.region }}
{{- $_ = required "set join.gtm to the host name or IP address of a GTM" .Values.join.gtm }}
{{- if eq (empty .Values.join.token) (empty .Values.join.existingSecret) }}
{{- fail "set exactly one of join.token and join.existingSecret" }}
{{- end }}
{{- /* A pattern in the schema would print the token. */}}
{{- if and .Values.join.token (not (regexMatch "^meridian-join-edge-[-0-9a-f]+$" (trim .Values.join.token))) }}
{{- fail "join.token is not an edge's token; use the output of `meridianctl token create --role edge`" }}
{{- end }}

{{- $name := include "meridian-edge.fullname" . }}
{{- if or (gt (len $name) 52) (gt (len (printf "%s-%s-999" .Values.region $name)) 63) }}
{{- fail (printf "the member name %s-%s-N is too long; set a shorter fullnameOverride" .Values.region $name) }}
{{- end }}
{{- if not (regexMatch "^[a-z][-a-z0-9]*$" $name) }}
{{- fail (printf "%s is not a valid name for a Service; set fullnameOverride" $name) }}
{{- end }}
{{- range $key, $_ := include "meridian-edge.selector" . | fromYaml }}
{{- if or (hasKey (default dict $.Values.commonLabels) $key) (hasKey (default dict $.Values.podLabels) $key) }}
{{- fail (printf "the label %s selects the pods; remove it from commonLabels and podLabels" $key) }}
{{- end }}
{{- end }}
{{- if not (or .Values.serviceAccount.create .Values.serviceAccount.name) }}
{{- fail "serviceAccount.create=false needs serviceAccount.name" }}
{{- end }}
{{- range list "loadBalancerIP" "loadBalancerClass" "loadBalancerSourceRanges" }}
{{- if and (get $.Values.service .) (ne $.Values.service.type "LoadBalancer") }}
{{- fail (printf "service.%s needs service.type=LoadBalancer" .) }}
{{- end }}
{{- end }}

{{- $used := list "9101/TCP" (printf "%v/TCP" .Values.gossip.port) (printf "%v/UDP" .Values.gossip.port) }}
{{- range append (values .Values.ports) .Values.rescue }}
{{- $used = append $used (printf "%v/%s" .port (.protocol | default "TCP")) }}
{{- end }}
{{- if ne (len $used) (len (uniq $used)) }}
{{- fail (printf "ports, gossip.port, rescue.port and the admin port must differ; found %v" (sortAlpha $used)) }}
{{- end }}

{{- range list "include" "state_directory" }}
{{- if hasKey $.Values.config . }}
{{- fail (printf "config.%s is set by the chart; remove it" .) }}
{{- end }}
{{- end }}
{{- range list "node.name" "node.region" "node.addresses" "cluster.listen" "cluster.advertise" "admin.listen" "admin.socket" "process.upgrade_socket" }}
{{- $path := splitList "." . }}
{{- if dig (first $path) (last $path) "" $.Values.config }}
{{- fail (printf "config.%s is set by the chart; remove it" .) }}
{{- end }}
{{- end }}

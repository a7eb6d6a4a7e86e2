{{- if .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "meridian-edge.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "meridian-edge.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        {{- range .Values.ports }}
        - {port: {{ .port }}, protocol: {{ .protocol | default "TCP" }}}
        {{- end }}
    - ports:
        - {port: {{ .Values.gossip.port }}, protocol: TCP}
        - {port: {{ .Values.gossip.port }}, protocol: UDP}
        - {port: {{ .Values.rescue.port }}, protocol: TCP}
      {{- with .Values.networkPolicy.memberCIDRs }}
      from:
        - podSelector: {}
        {{- range . }}
        - ipBlock: {cidr: {{ quote . }}}
        {{- end }}
      {{- end }}
    - ports: [{port: 9101, protocol: TCP}]
      from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: {{ quote .Values.networkPolicy.monitoringNamespace }}}
{{- end }}

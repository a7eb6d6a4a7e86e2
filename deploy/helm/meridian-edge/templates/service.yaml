apiVersion: v1
kind: Service
metadata: {{- include "meridian-edge.metadata" . | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- range $key, $value := omit .Values.service "annotations" }}
  {{- if $value }}
  {{ $key }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
  {{- if eq .Values.service.type "LoadBalancer" }}
  externalTrafficPolicy: Local # preserves client addresses, which steering needs
  {{- end }}
  selector: {{- include "meridian-edge.selector" . | nindent 4 }}
  ports:
    {{- range $key, $port := .Values.ports }}
    - {name: {{ quote $key }}, port: {{ $port.port }}, targetPort: {{ quote $key }}, protocol: {{ $port.protocol | default "TCP" }}}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "meridian-edge.fullname" . }}-pods
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "meridian-edge.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # Prometheus also scrapes a drained edge
  selector: {{- include "meridian-edge.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 9101, targetPort: admin}

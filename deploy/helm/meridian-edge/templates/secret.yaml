{{- with .Values.join.token -}}
apiVersion: v1
kind: Secret
metadata: {{- include "meridian-edge.metadata" $ | nindent 2 }}
data:
  {{ quote $.Values.join.existingSecretKey }}: {{ trim . | b64enc }}
{{- end }}

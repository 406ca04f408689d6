{{- $secrets := include "walrus.secrets" . | fromYaml }}
{{- if .Values.monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchLabels: {app: {{ .Release.Name }}}
  endpoints:
    - port: admin
      {{- with $secrets.admin }}
      authorization:
        credentials: {name: {{ quote . }}, key: token}
      {{- end }}
      {{- with $secrets.client }}
      scheme: https
      tlsConfig:
        serverName: {{ $.Release.Name }}-kafka.{{ $.Release.Namespace }}.svc
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
        {{- if eq $.Values.tls.client.clientAuth "required" }}
        {{- fail "monitoring.serviceMonitor presents no certificate; set tls.client.clientAuth to asked, or write your own ServiceMonitor" }}
        {{- end }}
      {{- end }}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  {{- .Files.Get "walrus.rules.yml" | nindent 2 }}
{{- end }}

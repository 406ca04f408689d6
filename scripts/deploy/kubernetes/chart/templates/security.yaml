{{- $name := .Release.Name }}
{{- $secrets := include "walrus.secrets" . | fromYaml }}
{{- with .Values.auth.acls }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-acls
  labels: {app: {{ $name }}}
data:
  acls: {{ print (join "\n" .) "\n" | toJson }}
{{- end }}
{{- if and $secrets.cluster (not .Values.auth.clusterSecret) }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace $secrets.cluster }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secrets.cluster }}
  labels: {app: {{ $name }}}
data:
  secret: {{ dig "data" "secret" (randAlphaNum 48 | b64enc) $stored | quote }}
{{- end }}
{{- range $use, $tls := .Values.tls }}
{{- if $tls.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ $use }}
  labels: {app: {{ $name }}}
spec:
  secretName: {{ get $secrets $use | quote }}
  issuerRef: {{ toJson $tls.issuerRef }}
  usages: [digital signature, key encipherment, server auth{{ if eq $use "peer" }}, client auth{{ end }}]
  dnsNames:
    {{- if ne $use "external" }}
    - "*.{{ $name }}.{{ $.Release.Namespace }}.svc"
    {{- end }}
    {{- if eq $use "client" }}
    - {{ $name }}-kafka
    {{- range list "" ".svc" ".svc.cluster.local" }}
    - {{ $name }}-kafka.{{ $.Release.Namespace }}{{ . }}
    {{- end }}
    {{- end }}
    {{- if and $.Values.external.domain (eq $use ($secrets.external | empty | ternary "client" "external")) }}
    - "*.{{ $.Values.external.domain }}"
    {{- end }}
{{- end }}
{{- end }}

{{/* Returns the name of each Secret that the brokers mount under /etc/walrus, by directory. */}}
{{- define "walrus.secrets" -}}
{{- range $use, $tls := .Values.tls }}
{{- if or $tls.secretName $tls.issuerRef }}
{{ $use }}: {{ $tls.secretName | default (printf "%s-%s-tls" $.Release.Name $use) | quote }}
{{- end }}
{{- end }}
{{- with .Values.auth.usersSecret }}
users: {{ quote . }}
{{- end }}
{{- with .Values.auth.adminTokenSecret }}
admin: {{ quote . }}
{{- end }}
{{- with .Values.objectStore.credentialsSecret }}
aws: {{ quote . }}
{{- end }}
{{- if or .Values.auth.clusterSecret (include "walrus.secured" .) }}
cluster: {{ .Values.auth.clusterSecret | default (print .Release.Name "-cluster") | quote }}
{{- end }}
{{- end }}

{{/* Returns a text that is not empty if any authentication or authorization is on. */}}
{{- define "walrus.secured" -}}
{{- with .Values }}
{{- if or .auth.usersSecret .auth.adminTokenSecret .auth.acls .auth.oauth.issuer .external.domain (ne .tls.client.clientAuth "none") }}yes{{ end }}
{{- range $name, $_ := .settings }}
{{- if regexMatch "^(client_(authentication|login|rules|tls_ca)|acl_file|super_users|allow_everyone|admin_token_file|listener_security)" (replace "-" "_" $name) }}yes{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Rejects values that would have no effect, or would leave the cluster unusable or open. */}}
{{- define "walrus.check" -}}
{{- $secrets := include "walrus.secrets" . | fromYaml }}
{{- with .Values }}
{{- if lt (int .brokers) (int .seeds) }}
{{- fail "brokers is below seeds, so no cluster could form; lower seeds too" }}
{{- end }}
{{- if and (not $secrets.client) (or .auth.oauth.issuer (ne .tls.client.clientAuth "none")) }}
{{- fail "auth.oauth and tls.client.clientAuth require tls.client.secretName or issuerRef" }}
{{- end }}
{{- if ne (empty .auth.oauth.issuer) (empty .auth.oauth.audience) }}
{{- fail "auth.oauth requires both issuer and audience" }}
{{- end }}
{{- if and .external.domain .settings.kafka_listeners }}
{{- fail "settings.kafka_listeners would replace the listener of external.domain; set only one of them" }}
{{- end }}
{{- $sasl := or .auth.usersSecret .auth.oauth.issuer }}
{{- if .external.domain }}
{{- if not (and (or $secrets.external $secrets.client) (or $sasl (eq .tls.external.clientAuth "required"))) }}
{{- fail "external.domain requires a certificate (tls.external or tls.client), and auth.usersSecret, auth.oauth or tls.external.clientAuth=required" }}
{{- end }}
{{- else if or $secrets.external (ne .tls.external.clientAuth "none") }}
{{- fail "tls.external has no effect without external.domain" }}
{{- end }}
{{- $protected := or $sasl .auth.acls .external.domain (ne .tls.client.clientAuth "none") }}
{{- if and .monitoring.serviceMonitor $protected (not $secrets.admin) }}
{{- fail "monitoring.serviceMonitor requires auth.adminTokenSecret when clients authenticate" }}
{{- end }}
{{- end }}
{{- end }}

{{/* Returns the broker settings that follow from the values. */}}
{{- define "walrus.settings" -}}
{{- $secrets := include "walrus.secrets" . | fromYaml }}
{{- $name := .Release.Name }}
admin_allowed_hosts: "{{ $name }},*.{{ $name }},*.svc,*.cluster.local"
admin_host: "::"
client_host: "::"
kafka_host: "::"
kafka_advertise_host: $(POD_NAME).{{ $name }}.$(POD_NAMESPACE).svc
raft_host: "::"
raft_advertise_host: $(POD_NAME).{{ $name }}
{{- with .Values }}
{{- if $secrets.peer }}
peer_tls_cert: /etc/walrus/peer/tls.crt
peer_tls_key: /etc/walrus/peer/tls.key
peer_tls_ca: /etc/walrus/peer/ca.crt
{{- end }}
{{- if $secrets.client }}
admin_tls_only: "true"
client_tls: required
client_tls_cert: /etc/walrus/client/tls.crt
client_tls_key: /etc/walrus/client/tls.key
{{- end }}
{{- if ne .tls.client.clientAuth "none" }}
client_tls_auth: {{ .tls.client.clientAuth }}
client_tls_ca: /etc/walrus/client/ca.crt
{{- end }}
{{- $sasl := or .auth.usersSecret .auth.oauth.issuer }}
client_authentication: {{ if $sasl }}required{{ end }}
users_file: {{ if $secrets.users }}/etc/walrus/users/users{{ end }}
cluster_secret_file: {{ if $secrets.cluster }}/etc/walrus/cluster/secret{{ end }}
admin_token_file: {{ if $secrets.admin }}/etc/walrus/admin/token{{ end }}
acl_file: {{ if .auth.acls }}/etc/walrus/acls/acls{{ end }}
sasl_oauthbearer_expected_issuer: {{ quote .auth.oauth.issuer }}
sasl_oauthbearer_expected_audience: {{ quote .auth.oauth.audience }}
sasl_oauthbearer_principal_prefix: {{ quote .auth.oauth.principalPrefix }}
object_store: {{ quote .objectStore.url }}
object_store_endpoint: {{ quote .objectStore.endpoint }}
object_store_region: {{ quote .objectStore.region }}
{{- if .external.domain }}
{{- $files := $secrets.external | empty | ternary "/etc/walrus/client" "/etc/walrus/external" }}
kafka_listeners: external={{ if $sasl }}SASL_{{ end }}SSL://[::]:9094=$(POD_NAME).{{ .external.domain }}:{{ .external.port }}
listener_security: >-
  external.tls_cert={{ $files }}/tls.crt, external.tls_key={{ $files }}/tls.key,
  {{- if ne .tls.external.clientAuth "none" }} external.tls_ca={{ $files }}/ca.crt,{{ end }}
  external.tls_auth={{ .tls.external.clientAuth }}
{{- end }}
{{- end }}
{{- end }}

{{/* Returns the flags for a value.  Without toJson, Helm would print a number as 8.64e+07. */}}
{{- define "walrus.flags" -}}
{{- if kindIs "map" .value }}
{{- range $key, $item := .value }}
{{- include "walrus.flags" (dict "start" (print $.start $key (kindIs "map" $item | ternary "." "=")) "value" $item) }}
{{- end }}
{{- else if kindIs "slice" .value }}
- {{ print .start (join (eq .start "--super-users=" | ternary ";" ",") .value) | quote }}
{{- else if not (kindIs "invalid" .value) }}
- {{ print .start (kindIs "string" .value | ternary .value (toJson .value)) | quote }}
{{- end }}
{{- end }}

{{/* Returns the arguments of walrusd.  A flag overrides a variable, and a misspelled one fails. */}}
{{- define "walrus.args" -}}
{{- $seeds := list }}
{{- range until (int .Values.seeds) }}
{{- $seeds = append $seeds (printf "%s-%d.%s:6000" $.Release.Name . $.Release.Name) }}
{{- end -}}
- --seeds={{ join "," $seeds }}
{{- range $name, $value := .Values.settings }}
{{- include "walrus.flags" (dict "start" (printf "--%s=" (replace "_" "-" $name)) "value" $value) }}
{{- end }}
{{- end }}

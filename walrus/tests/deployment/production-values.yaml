# The production checklist as values of the chart.  chart_test.py adds the object store.
zones: {required: true}
tls:
  peer: {secretName: peer}
  client: {secretName: client}
  external: {secretName: external}
auth:
  usersSecret: users
  adminTokenSecret: admin
  acls:
    - super admin
    - allow app read,write topic:orders
external: {domain: walrus.test}
monitoring: {serviceMonitor: true, rules: true}
settings:
  auto_create_topics: false
  connections_max_reauth_ms: 3600000
  listener_security: {external: {sasl_mechanisms: [SCRAM-SHA-256, PLAIN]}}
  text_port: "off"
  topic_defaults: {retention.ms: 86400000}
  # These fit five brokers on a small and busy host.
  broker_session_timeout_ms: 6000
  loops: 3
  ring_size_bytes: 4MiB
  wal_file_bytes: 8MiB

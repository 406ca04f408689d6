walrus_room(harness_worker COLD
  HEADERS stream_json.h worker.h
  SOURCES protocol.cc remote_generator.cc stream_json.cc worker_server.cc worker_session.cc
          worker_tls.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_streams
               nlohmann_json::nlohmann_json
  PRIVATE_DEPS walrus::harness_report fmt::fmt walrus::http walrus::httplib OpenSSL::SSL
)

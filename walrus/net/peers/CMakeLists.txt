walrus_room(net_peers
  HEADERS cluster_secret.h loop_peers.h peer_refusal.h peer_transport.h transport.h
  SOURCES peer_dial.cc peer_frame.cc peer_link.cc peer_question.cc peer_transport.cc
          peer_visitor.cc peer_wire.cc loop_peers.cc resolver.cc cluster_secret.cc
  DEPS    walrus::base walrus::net
  PRIVATE_DEPS walrus::asio fmt::fmt OpenSSL::SSL
  TESTS   peer_frame_test.cc peer_tls_test.cc peer_transport_test.cc test_peers.cc
          loop_peers_test.cc resolver_test.cc cluster_secret_test.cc ../tls/test_certificates.cc
          peer_wire_test.cc
  TEST_DEPS walrus::asio walrus::testing OpenSSL::SSL
  FUZZERS peer_frame_fuzz.cc
)

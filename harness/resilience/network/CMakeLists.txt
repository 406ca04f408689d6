walrus_room(harness_network
  HEADERS closed_ports.h host_network.h link_shaper.h links.h namespace_network.h network.h
          object_store_proxy.h user_namespace.h zone_links.h
  SOURCES links.cc namespace_network.cc network.cc proxy_network.cc proxy_session.cc
          socket_owner.cc user_namespace.cc closed_ports.cc link_shaper.cc zone_links.cc
          object_store_proxy.cc host_firewall.cc host_network.cc
  DEPS         walrus::base walrus::harness_driver walrus::harness_scenario
  PRIVATE_DEPS fmt::fmt nlohmann_json::nlohmann_json walrus::asio walrus::harness_metrics
               walrus::harness_hosts
  LABEL        system
  TESTS        links_test.cc network_test.cc socket_owner_test.cc
  TEST_DEPS    walrus::asio walrus::harness_driver walrus::harness_metrics walrus::testing
)

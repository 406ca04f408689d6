# Makes a node a member of a cluster.
walrus_room(node_cluster COLD
  HEADERS open_storage.h
  SOURCES upgrade/adoption.cc cluster_facts.cc cluster_storage.cc upgrade/lone_catalogue.cc
          upgrade/lone_node.cc upgrade/lone_producers.cc member_metrics.cc member_pages.cc
          open_storage.cc operations.cc peer_options.cc stop_check.cc trace_page.cc version_admin.cc
  DEPS    walrus::node
  PRIVATE_DEPS walrus::cluster_segments walrus::broker walrus::cluster_member fmt::fmt
               nlohmann_json::nlohmann_json
  TESTS   upgrade/adoption_test.cc stop_check_test.cc
  TEST_DEPS walrus::cluster_segments walrus::broker walrus::cluster_member
)

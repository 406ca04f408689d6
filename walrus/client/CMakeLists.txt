walrus_room(client
  HEADERS address.h internal_topics.h kafka_admin.h kafka_consumer.h kafka_groups.h kafka_link.h
          kafka_nodes.h kafka_options.h kafka_producer.h missing_value.h tcp_stream.h text_client.h
          rdkafka.h connection_settings.h oauth_login.h group_listing.h group_requests.h
          host_token.h
  SOURCES address.cc connection_settings.cc internal_topics.cc kafka_admin.cc kafka_consumer.cc
          kafka_groups.cc kafka_link.cc kafka_nodes.cc kafka_producer.cc rdkafka.cc tcp_stream.cc
          text_client.cc oauth_login.cc group_listing.cc group_requests.cc
  DEPS    walrus::base walrus::net walrus::oauth walrus::protocol walrus::records
  PRIVATE_DEPS fmt::fmt PkgConfig::rdkafka OpenSSL::SSL
  TESTS   address_test.cc group_listing_test.cc text_client_test.cc
)
add_subdirectory(backup)
add_subdirectory(cli)

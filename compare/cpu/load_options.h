// The description of one load of walrus-cpu-load.
#pragma once

#include <cstdint>
#include <string>

#include "walrus/records/compression.h"

namespace walrus::cpu_load {

// The flags in main.cc describe the fields.
struct LoadOptions {
    std::uint16_t port = 0;
    std::string ca_file;
    std::string topic;
    bool keeps_topic = false;
    std::string durability;
    std::int32_t partitions = 16;
    std::int32_t replicas = 1;
    std::string work = "produce";
    std::uint64_t requests = 1000;
    std::int32_t request_partitions = 4;
    records::Compression compression = records::Compression::kNone;
    std::size_t batch_bytes = 65'536;
    std::int32_t connections = 8;
    std::int32_t in_flight = 5;
    std::int32_t consumers = 0;
    std::uint64_t max_lag_bytes = 2'000'000;
};

}  // namespace walrus::cpu_load

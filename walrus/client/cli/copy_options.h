// The options that backup, restore and migrate share.
#pragma once

#include <CLI/CLI.hpp>
#include <cstdint>
#include <optional>
#include <string>

#include "walrus/client/backup/retention.h"
#include "walrus/client/cli/size_option.h"

namespace walrus::client {

inline void add_rate_option(CLI::App& command, std::uint64_t& bytes_per_s) {
    command
        .add_option("--max-rate", bytes_per_s,
                    "Read at most this many bytes per second from the source, such as 20MB "
                    "(default: no limit)")
        ->transform(decimal_size());
}

inline void add_factor_option(CLI::App& command, std::int32_t& max_factor) {
    command
        .add_option("--max-replication-factor", max_factor,
                    "Lower each topic's replication factor, min.insync.replicas and ack quorum to "
                    "at most this number (default: fail if the cluster has too few brokers)")
        ->check(CLI::Range(1, 100));
}

inline void add_retention_option(CLI::App& command, std::optional<backup::RetentionMode>& mode,
                                 const std::string& default_text) {
    const auto set = [&mode](const std::string& word) {
        mode = word == "exact" ? backup::RetentionMode::kExact : backup::RetentionMode::kExtend;
    };
    command
        .add_option_function<std::string>("--retention", set,
                                          "If records would expire sooner than in the source, "
                                          "extend the retention limit to keep them, or "
                                          "apply the exact limit (default: " +
                                              default_text + ")")
        ->check(CLI::IsMember({"extend", "exact"}));
}

}  // namespace walrus::client

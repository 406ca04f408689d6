// Fetches the Prometheus metrics of a cluster that the harness did not start.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "compare/kafka/kafka_options.h"

namespace walrus::compare {

// Returns the URLs in the setting `metrics`.  An entry HOST:PORT means http://HOST:PORT/metrics.
// Fails with kInvalidArgument.
Result<std::vector<std::string>> parse_metrics_urls(std::string setting);

// Fetches all of options.metrics_urls at the same time, and returns their pages in that order.
// Fails, and names the URL, if a request fails or a page has no CPU time.
Result<std::vector<std::string>> fetch_broker_metrics(const KafkaOptions& options,
                                                      std::uint64_t timeout_ms);

}  // namespace walrus::compare

// Computes the costs of brokers on other hosts from their Prometheus metrics.  Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "harness/workload/figures.h"
#include "walrus/base/result.h"

namespace walrus::harness {

// What the metrics of one broker say about its process.
struct ScrapedProcess {
    double cpu_s = 0;
    double resident_bytes = 0;  // 0 if the broker does not export it.
    double start_time_s = 0;    // 0 if the broker does not export it.
};

// Reads a page in the Prometheus text format.  Fails with kNotFound if the page has no CPU time.
Result<ScrapedProcess> parse_process_metrics(std::string_view page);

// Returns the cost between two scrapes, which each have one page for every broker.  The cost is
// unknown if a page is missing, or if a broker has restarted meanwhile.
BrokerCost scraped_cost_between(const std::vector<std::string>& begin,
                                const std::vector<std::string>& end);

// Returns a text such as "1.25 CPUs and 300 MiB on 3 brokers", or "" if `cost` was not scraped.
std::string describe_scraped_cost(const BrokerCost& cost, std::uint64_t window_ns);

}  // namespace walrus::harness

#include "harness/workload/scraped_cost.h"

#include <fmt/format.h>

#include <cmath>
#include <optional>

#include "harness/driver/nodes.h"
#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

// Returns nothing for a value that no process can have.  A JVM reports an unknown CPU time as -1.
std::optional<double> process_metric(std::string_view page, std::string_view name) {
    constexpr double kMaxMetricValue = 1e19;
    const auto value = sum_of_metric(page, name);
    return value && *value >= 0 && *value < kMaxMetricValue ? value : std::nullopt;
}

}  // namespace

Result<ScrapedProcess> parse_process_metrics(std::string_view page) {
    ScrapedProcess process{
        .resident_bytes = process_metric(page, "process_resident_memory_bytes").value_or(0),
        .start_time_s = process_metric(page, "process_start_time_seconds").value_or(0)};
    if (const auto cpu_s = process_metric(page, "process_cpu_seconds_total")) {
        process.cpu_s = *cpu_s;
        return process;
    }
    // A standalone JMX exporter has no process collector, but can export the JVM's own counter.
    for (const char* name :
         {"java_lang_OperatingSystem_ProcessCpuTime", "java_lang_operatingsystem_processcputime"}) {
        if (const auto cpu_ns = process_metric(page, name)) {
            process.cpu_s = *cpu_ns / 1e9;
            return process;
        }
    }
    return Error{Errc::kNotFound,
                 "the response has neither process_cpu_seconds_total nor "
                 "java_lang_OperatingSystem_ProcessCpuTime"};
}

BrokerCost scraped_cost_between(const std::vector<std::string>& begin,
                                const std::vector<std::string>& end) {
    // Some collectors derive the start time from the current time, so that it jitters.
    constexpr double kStartTimeJitterS = 2;
    if (begin.size() != end.size()) return {};
    BrokerCost cost{.scraped_brokers = static_cast<std::uint32_t>(end.size())};
    bool has_all_memory = true;
    for (std::size_t i = 0; i < end.size(); ++i) {
        const auto before = parse_process_metrics(begin[i]);
        const auto after = parse_process_metrics(end[i]);
        if (!before || !after || after->cpu_s < before->cpu_s ||
            std::abs(after->start_time_s - before->start_time_s) > kStartTimeJitterS) {
            return {};
        }
        cost.cpu_ns +=
            static_cast<std::uint64_t>(std::llround((after->cpu_s - before->cpu_s) * 1e9));
        cost.resident_bytes += static_cast<std::uint64_t>(after->resident_bytes);
        has_all_memory = has_all_memory && after->resident_bytes > 0;
    }
    if (!has_all_memory) cost.resident_bytes = 0;
    return cost;
}

std::string describe_scraped_cost(const BrokerCost& cost, std::uint64_t window_ns) {
    if (cost.scraped_brokers == 0 || window_ns == 0) return "";
    return fmt::format("{:.2f} CPUs{} on {} broker{}",
                       static_cast<double>(cost.cpu_ns) / static_cast<double>(window_ns),
                       cost.resident_bytes == 0 ? "" : " and " + format_bytes(cost.resident_bytes),
                       cost.scraped_brokers, cost.scraped_brokers == 1 ? "" : "s");
}

}  // namespace walrus::harness

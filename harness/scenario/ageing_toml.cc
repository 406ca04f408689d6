#include "harness/scenario/ageing_toml.h"

#include <fmt/format.h>

#include <algorithm>

#include "harness/driver/settings.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kMinRetentionNs = 5'000'000'000;
constexpr std::uint64_t kMinSampleIntervalNs = 100'000'000;
constexpr std::uint64_t kMaxChurnCount = 1'000;
constexpr std::uint64_t kMaxTolerancePercent = 1'000;

}  // namespace

std::uint64_t read_retention_ns(TomlTable& load) {
    const std::uint64_t retention_ns = load.duration_ns("retention", 0);
    if (retention_ns > 0 && retention_ns < kMinRetentionNs) {
        load.problem("retention",
                     "must be at least 5s, so that records are read before they expire");
    }
    return retention_ns;
}

void read_churn(const toml::table* node, ChurnPlan& churn, Problems& problems) {
    if (node == nullptr) return;
    TomlTable table(*node, "[churn]", problems);
    churn.group_every_ns = table.duration_ns("group_every", 0);
    churn.producer_every_ns = table.duration_ns("producer_every", 0);
    churn.transactional_id_every_ns = table.duration_ns("transactional_id_every", 0);
    churn.topic_every_ns = table.duration_ns("topic_every", 0);
    churn.topic_partitions = static_cast<std::uint32_t>(
        table.count("topic_partitions", churn.topic_partitions, 1, kMaxChurnCount));
    churn.records =
        static_cast<std::uint32_t>(table.count("records", churn.records, 1, kMaxChurnCount));
    table.finish();
}

void read_flatness(TomlTable& table, ResilienceCheck& check) {
    check.flat = table.texts("flat");
    for (const std::string& name : check.flat) {
        if (std::ranges::count(kFlatCurveNames, name) > 0) continue;
        table.problem("flat", fmt::format("no curve is called \"{}\"{}", name,
                                          did_you_mean(name, kFlatCurveNames)));
    }
    check.size_tolerance_percent = table.count(
        "size_tolerance_percent", check.size_tolerance_percent, 0, kMaxTolerancePercent);
    check.time_tolerance_percent = table.count(
        "time_tolerance_percent", check.time_tolerance_percent, 0, kMaxTolerancePercent);
}

void read_sampling(TomlTable& table, ResilienceScenario& scenario) {
    scenario.sample_every_ns = table.duration_ns("sample_every", 0);
    if (scenario.sample_every_ns > 0 && scenario.sample_every_ns < kMinSampleIntervalNs) {
        table.problem("sample_every", "must be at least 100ms");
    }
    if (scenario.sample_every_ns == 0 && !scenario.check.flat.empty()) {
        table.problem("check",
                      "flat needs samples: set sample_every at the top level, for example "
                      "sample_every = \"2s\"");
    }
}

}  // namespace walrus::harness

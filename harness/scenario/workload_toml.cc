#include "harness/scenario/workload_toml.h"

#include <fmt/format.h>

#include <utility>

#include "harness/scenario/stream_toml.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kMaxWriters = 4096;
constexpr std::uint64_t kMaxReaders = 4096;
constexpr std::uint64_t kMaxBatch = 100'000;
constexpr std::uint64_t kMaxOutstanding = 1'000'000;
constexpr std::uint64_t kMaxTopics = 1'000'000;
constexpr std::uint64_t kMaxRatePerS = 1'000'000'000;
constexpr std::uint64_t kMaxBurstRecords = 1'000'000'000;
constexpr std::uint64_t kLeastSearchStepNs = 400'000'000;  // Four intervals, to see a backlog grow.

void read_bursts(TomlTable& table, Bursts& bursts) {
    bursts.records = table.count("burst_records", bursts.records, 1, kMaxBurstRecords);
    bursts.growth_records =
        table.count("burst_growth_records", bursts.growth_records, 0, kMaxBurstRecords);
    bursts.most_records =
        table.count("burst_most_records", bursts.most_records, 0, kMaxBurstRecords);
    bursts.pause_ns = table.duration_ns("burst_pause", bursts.pause_ns);
}

// Each row once per value; `apply` sets the value and returns what to call it in the row's name.
template <class Apply>
std::vector<Row> multiply(const std::vector<Row>& rows, const std::vector<std::uint64_t>& values,
                          Apply apply) {
    std::vector<Row> product;
    for (const Row& row : rows) {
        for (const std::uint64_t value : values) {
            Row& copy = product.emplace_back(row);
            const std::string label = apply(copy.workload, value);
            if (values.size() > 1) copy.name += ", " + label;
        }
    }
    return product;
}

void check_load(const Row& row, TomlTable& table) {
    const Workload& workload = row.workload;
    const bool open = workload.load == Load::kOpen;
    const bool searches = row.measure == Measure::kMaxRate;
    const auto problem = [&](const std::string& what) { table.problem("workload", what); };
    if (workload.outstanding > 1 && !open && workload.load != Load::kWindow) {
        problem("outstanding > 1 needs load = \"window\" or \"open\"");
    }
    if (open && !searches && workload.rate_per_s == 0) {
        problem("load = \"open\" needs rate_per_s (records per second)");
    }
    if (!open && workload.rate_per_s > 0) problem("rate_per_s needs load = \"open\"");
    if (!open && workload.arrivals != Arrivals::kUniform) {
        problem("arrivals needs load = \"open\"");
    }
    if (workload.load == Load::kBurst && workload.bursts.records == 0) {
        problem("load = \"burst\" needs burst_records (records per burst)");
    }
    if (workload.load != Load::kBurst && workload.bursts != Bursts{}) {
        problem("burst_records, burst_pause, ... need load = \"burst\"");
    }
    if (searches && !open) problem("measure = \"max-rate\" needs load = \"open\"");
    if (searches && workload.duration_ns < kLeastSearchStepNs) {
        problem("measure = \"max-rate\" needs a duration of 400ms at least for each step");
    }
    if (searches && row.p99_ns == 0) {
        table.problem(
            "p99",
            "is required (the p99 latency limit for a sustained rate), for example \"10ms\"");
    }
    if (!searches && (row.limits_end_to_end || row.max_rate_per_s > 0))
        table.problem("measure", "must be \"max-rate\" for end_to_end and max_rate_per_s");
    if (row.limits_end_to_end && workload.readers == 0)
        table.problem("end_to_end", "an end-to-end limit needs a Kafka workload with consumers");
    if (!open && row.p99_ns > 0) table.problem("p99", "needs load = \"open\"");
}

void check_amounts(const Row& row, TomlTable& table) {
    const Workload& workload = row.workload;
    const auto problem = [&](const std::string& what) { table.problem("workload", what); };
    const bool by_bytes = row.measure == Measure::kScan || row.measure == Measure::kRestart ||
                          row.measure == Measure::kCatchUp || row.measure == Measure::kDrain;
    if (by_bytes && workload.max_bytes == 0) {
        problem(fmt::format("measure = \"{}\" needs max_bytes (the amount of data to write)",
                            measure_name(row.measure)));
    }
    const bool timed = row.measure == Measure::kTail || row.measure == Measure::kMaxRate;
    if (timed && workload.max_bytes > 0) {
        problem(fmt::format(
            "measure = \"{}\" runs for a fixed duration and cannot be combined with max_bytes",
            measure_name(row.measure)));
    }
    Workload one;
    one.payload_bytes = workload.payload_bytes;
    one.warmup_ns = workload.warmup_ns;
    one.duration_ns = workload.duration_ns;
    if (row.measure == Measure::kFootprint && workload != one) {
        problem(
            "measure = \"footprint\" appends one record: it accepts only payload_bytes, warmup "
            "(the time to settle) and duration (the time to observe the idle system)");
    }
    const bool paced = workload.load == Load::kOpen || workload.load == Load::kBurst;
    if (paced && !timed && !reads_live(row.measure) && workload.max_bytes > 0) {
        problem(fmt::format(
            "load = \"{}\" runs for a fixed duration and cannot be combined with max_bytes",
            load_name(workload.load)));
    }
    if (reads_live(row.measure) && workload.readers == 0) {
        problem(fmt::format("measure = \"{}\" needs readers (the number of readers)",
                            measure_name(row.measure)));
    }
    const bool searches_with_groups = workload.stream.enabled() && row.measure == Measure::kMaxRate;
    if (!reads_live(row.measure) && workload.readers > 0 && !searches_with_groups) {
        problem("readers needs measure = \"tail\", \"catch-up\" or \"drain\"");
    }
    if (workload.under_load && row.measure != Measure::kDrain) {
        problem("under_load needs measure = \"drain\"");
    }
}

void check_reading(const Row& row, TomlTable& table) {
    const Workload& workload = row.workload;
    const auto problem = [&](const std::string& what) { table.problem("workload", what); };
    if (workload.read_topics > workload.topics) {
        problem(fmt::format("read_topics: {} is more than topics, {}", workload.read_topics,
                            workload.topics));
    }
    if (workload.read_topics > 0 && row.measure != Measure::kScan && !reads_live(row.measure)) {
        problem("read_topics needs measure = \"scan\", \"tail\", \"catch-up\" or \"drain\"");
    }
    if (!workload.cold) return;
    if (row.measure != Measure::kCatchUp && row.measure != Measure::kDrain) {
        problem("cold needs measure = \"catch-up\" or \"drain\"; a scan is always cold");
    }
    if (keeps_servers(row) && !workload.stream.enabled()) {
        problem(
            "cold needs ending = \"stop\" or \"kill\", because the files of a kept server cannot "
            "be evicted from the page cache");
    }
}

}  // namespace

std::optional<Durability> read_durability(TomlTable& table) {
    const auto parsed = parse_durability(table.text("durability", "disk"));
    if (!parsed) table.problem("durability", parsed.error().message);
    if (!parsed || !table.has("durability")) return std::nullopt;
    return *parsed;
}

bool read_payload_range(TomlTable& table, Workload& workload) {
    const std::size_t dash = table.peek_text("payload_bytes").find('-');
    if (dash == std::string::npos) return false;
    const std::string range = table.text("payload_bytes", "");
    const std::uint64_t min_bytes = parse_bytes(range.substr(0, dash)).value_or(0);
    const std::uint64_t max_bytes = parse_bytes(range.substr(dash + 1)).value_or(0);
    if (min_bytes == 0 || max_bytes < min_bytes || max_bytes > kMaxPayloadBytes) {
        table.problem("payload_bytes",
                      fmt::format("\"{}\" is not a range such as \"200-8KiB\" between 1 and {}",
                                  range, format_bytes(kMaxPayloadBytes)));
        return true;
    }
    workload.payload_bytes = min_bytes;
    workload.payload_bytes_max = max_bytes;
    return true;
}

WorkloadSweep read_workload(const toml::table* node, const std::string& where,
                            const WorkloadSweep& from, Problems& problems) {
    WorkloadSweep sweep = from;
    if (node == nullptr) return sweep;
    TomlTable table(*node, where, problems);
    const auto swept = [&](std::string_view key, std::vector<std::uint64_t>& values,
                           std::uint64_t least, std::uint64_t most) {
        std::vector<std::uint64_t> given = table.counts(key, values.front(), least, most);
        if (table.has(key) && !given.empty()) values = std::move(given);
    };
    Workload& base = sweep.base;
    base.load = enumerator(table, "load", base.load, kLoads, load_name);
    swept("writers", sweep.writers, 1, kMaxWriters);
    swept("batch", sweep.batch, 1, kMaxBatch);
    swept("outstanding", sweep.outstanding, 1, kMaxOutstanding);
    swept("topics", sweep.topics, 1, kMaxTopics);
    if (read_payload_range(table, base)) {
        sweep.payload_bytes = {base.payload_bytes};
    } else {
        swept("payload_bytes", sweep.payload_bytes, 1, kMaxPayloadBytes);
    }
    if (const std::string rate = table.peek_text("rate_per_s"); rate == "max" || rate == "auto") {
        sweep.searches_rate = table.text("rate_per_s", "") == "auto";
        sweep.rate_per_s = {0};
    } else {
        sweep.searches_rate = sweep.searches_rate && !table.has("rate_per_s");
        swept("rate_per_s", sweep.rate_per_s, 1, kMaxRatePerS);
    }
    if (const auto durability = read_durability(table)) sweep.durability = durability;
    base.arrivals = enumerator(table, "arrivals", base.arrivals, kArrivals, arrivals_name);
    read_bursts(table, base.bursts);
    base.readers = static_cast<std::uint32_t>(table.count("readers", base.readers, 0, kMaxReaders));
    base.read_topics =
        static_cast<std::uint32_t>(table.count("read_topics", base.read_topics, 1, kMaxTopics));
    base.cold = table.flag("cold", base.cold);
    base.under_load = table.flag("under_load", base.under_load);
    base.warmup_ns = table.duration_ns("warmup", base.warmup_ns);
    base.duration_ns = table.duration_ns("duration", base.duration_ns);
    base.max_bytes = table.bytes("max_bytes", base.max_bytes);
    if (base.duration_ns == 0) table.problem("duration", "must be more than 0");
    read_stream_keys(table, sweep);
    table.finish();
    return sweep;
}

std::vector<Row> expand(const WorkloadSweep& sweep, Row row) {
    row.workload = sweep.base;
    std::vector<Row> rows = {std::move(row)};
    rows = multiply(rows, sweep.payload_bytes, [](Workload& workload, std::uint64_t value) {
        workload.payload_bytes = value;
        return fmt::format("{} B", value);
    });
    rows = multiply(rows, sweep.topics, [](Workload& workload, std::uint64_t value) {
        workload.topics = static_cast<std::uint32_t>(value);
        return fmt::format("{} topic{}", value, value == 1 ? "" : "s");
    });
    rows = multiply(rows, sweep.partitions, [](Workload& workload, std::uint64_t value) {
        workload.stream.partitions = static_cast<std::uint32_t>(value);
        return fmt::format("{} partition{}", value, value == 1 ? "" : "s");
    });
    rows = multiply(rows, sweep.batch, [](Workload& workload, std::uint64_t value) {
        workload.batch = static_cast<std::uint32_t>(value);
        return fmt::format("batch {}", value);
    });
    rows = multiply(rows, sweep.rate_per_s, [](Workload& workload, std::uint64_t value) {
        workload.rate_per_s = value;
        return fmt::format("{}/s", format_count(value));
    });
    rows = multiply(rows, sweep.writers, [](Workload& workload, std::uint64_t value) {
        workload.writers = static_cast<std::uint32_t>(value);
        return fmt::format("{} {}{}", value, workload.stream.enabled() ? "producer" : "writer",
                           value == 1 ? "" : "s");
    });
    return multiply(rows, sweep.outstanding, [](Workload& workload, std::uint64_t value) {
        workload.outstanding = static_cast<std::uint32_t>(value);
        return fmt::format("{} in flight", value);
    });
}

void check_workload(const Row& row, TomlTable& table) {
    check_load(row, table);
    check_amounts(row, table);
    check_reading(row, table);
    check_record_keys(row.workload, table);
    if (row.workload.stream.enabled()) {
        check_stream_workload(row, table);
    } else if (row.workload.payload_bytes < kMinPayloadBytes) {
        table.problem("workload",
                      fmt::format("payload_bytes: {} is not between {} and {}",
                                  row.workload.payload_bytes, kMinPayloadBytes, kMaxPayloadBytes));
    }
}

}  // namespace walrus::harness

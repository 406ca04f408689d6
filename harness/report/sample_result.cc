#include "harness/report/sample_result.h"

#include <string>

namespace walrus::harness {
namespace {

Repetition sample_stream_repetition(std::uint32_t round, std::uint64_t rate, bool is_ours) {
    const std::uint64_t capacity = is_ours ? 9000 : 3000;
    const bool is_saturated = rate == 0 || rate > capacity;
    const std::uint64_t records = is_saturated ? capacity : rate;
    Repetition repetition = sample_repetition(round, records, 0);
    WriteFigures& write = repetition.write;
    write.offered_rate_per_s = rate;
    write.bytes = records * 1000;
    write.broker = {.cpu_ns = write.bytes * 4, .written_bytes = write.bytes * 2};
    write.effective_config = {{"replication", "3"}, {"in short", "acks=all, lz4"}};
    write.latency_ns = {};
    ReadFigures& read = repetition.read;
    read.readers = 1;
    read.ns = write.window_ns;
    read.records = records;
    read.bytes = write.bytes;
    read.series_interval_ns = write.series_interval_ns;
    read.series = write.series;
    read.backlog = {10, 70, 30, 20};
    const std::uint64_t unit_ns = is_saturated ? 100'000'000 : is_ours ? 2'000'000 : 1'000'000;
    for (std::uint64_t i = 0; i < records; ++i) {
        const std::uint64_t latency_ns = unit_ns * (i % 10 == 0 ? 4 : 1);
        write.latency_ns.record(latency_ns);
        read.latency_ns.record(2 * latency_ns);
    }
    return repetition;
}

}  // namespace

RunResult sample_stream_result(std::uint32_t rounds, bool compared) {
    RunResult result = sample_result(rounds);
    result.rows.clear();
    Scenario& scenario = result.scenario;
    scenario.rows.clear();
    scenario.systems = {{.name = "ours", .driver = "walrusd", .settings = {}}};
    if (compared) scenario.systems.push_back({.name = "theirs", .driver = "kafka", .settings = {}});
    const std::size_t systems = scenario.systems.size();
    for (const std::uint64_t rate : {1000U, 5000U, 0U}) {
        Row row;
        row.name = rate == 0 ? "maximum rate" : "rate " + std::to_string(rate);
        row.measure = Measure::kTail;
        row.durability = Durability::kProcess;
        row.baseline = compared ? "theirs" : "";
        row.workload.load = rate == 0 ? Load::kWindow : Load::kOpen;
        row.workload.rate_per_s = rate;
        row.workload.payload_bytes = 1000;
        row.workload.readers = 1;
        row.workload.stream.partitions = 16;
        row.workload.stream.consumers = 2;
        for (const SystemSpec& system : scenario.systems) row.systems.push_back(system.name);
        RowResult measured{.row = row, .systems = std::vector<SystemResult>(systems)};
        for (std::size_t i = 0; i < systems; ++i) {
            SystemResult& system = measured.systems[i];
            system.system = row.systems[i];
            system.level = Level::kServer;
            for (std::uint32_t round = 0; round < rounds; ++round) {
                system.repetitions.push_back(sample_stream_repetition(round, rate, i == 0));
                system.repetitions.back().position =
                    static_cast<std::uint32_t>((i + round + result.rows.size()) % systems);
            }
        }
        scenario.rows.push_back(row);
        result.rows.push_back(std::move(measured));
    }
    return result;
}

Repetition sample_repetition(std::uint32_t round, std::uint64_t records, std::uint64_t flushes) {
    Repetition repetition;
    repetition.round = round;
    repetition.seed = 42 + round;
    repetition.checked = true;
    WriteFigures& write = repetition.write;
    write.open_ns = 1'000'000;
    write.window_ns = 1'000'000'000;
    write.appends = records;
    write.records = records;
    write.activity.elapsed_ns = write.window_ns;
    write.activity.total.user_us = 200'000;
    write.activity.total.device.flushes = flushes;
    write.effective_config = {{"sync", "every append"}};
    write.version = "1.0";
    for (std::uint64_t i = 0; i < records; ++i) write.latency_ns.record(100'000 + 100 * i);
    constexpr std::uint64_t kIntervals = 4;
    write.series_interval_ns = write.window_ns / kIntervals;
    write.series.assign(kIntervals, records / kIntervals);
    write.series.back() += records % kIntervals;
    repetition.read_back.open_ns = 5'000'000;
    repetition.read_back.verdict.acknowledged = records + 10;  // The warm-up counts as well.
    repetition.read_back.verdict.read = records + 10;
    return repetition;
}

RunResult sample_result(std::uint32_t rounds) {
    RunResult result;
    result.uuid = "00000000-0000-4000-8000-000000000000";
    result.started_at = "2026-01-02T03:04:05Z";
    result.finished_at = "2026-01-02T03:05:05Z";
    result.revision = "0123456789ab";
    result.command_line = "walrus-harness run small.toml";
    result.complete = true;
    result.host = {{"architecture", "x86_64"}, {"cpu_count", "2"},      {"cpu_model", "Sample CPU"},
                   {"device", "vdz"},          {"file_system", "ext4"}, {"kernel", "Linux 6.1"}};
    Scenario& scenario = result.scenario;
    scenario.name = "small";
    scenario.title = "Small <sample> & more";
    scenario.seed = 42;
    scenario.repetitions = rounds;
    scenario.systems = {{.name = "fast", .driver = "file", .settings = {}},
                        {.name = "slow", .driver = "file", .settings = {}}};
    for (int i = 0; i < 100; ++i) result.floor.overwrite_ns.record(50'000);
    Row row;
    row.name = "appends, \"quoted\"";
    row.durability = Durability::kDisk;
    row.systems = {"fast", "slow"};
    row.baseline = "slow";
    scenario.rows = {row};
    RowResult& measured = result.rows.emplace_back(RowResult{.row = row, .systems = {}});
    measured.systems.resize(2);
    measured.systems[0].system = "fast";
    measured.systems[1].system = "slow";
    for (std::uint32_t round = 0; round < rounds; ++round) {
        const std::uint64_t base = 1000 + 10 * round;
        measured.systems[0].repetitions.push_back(sample_repetition(round, 2 * base, 2 * base));
        measured.systems[1].repetitions.push_back(sample_repetition(round, base, base));
        // They take turns.
        measured.systems[round % 2].repetitions.back().position = 0;
        measured.systems[1 - round % 2].repetitions.back().position = 1;
    }
    return result;
}

}  // namespace walrus::harness

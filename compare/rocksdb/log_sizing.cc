#include "compare/rocksdb/log_sizing.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <thread>
#include <vector>

#include "harness/metrics/paced_clock.h"

namespace walrus::compare {
namespace {

constexpr std::uint64_t kTrialLogBytes = 32 << 20;
constexpr std::uint64_t kTrialSliceNs = 10'000'000;
// An upper bound for the headers and the key that RocksDB adds to a record.
constexpr std::uint64_t kRecordOverheadBytes = 48;
constexpr double kRateMargin = 1.5;

// Returns the highest rate at which `records` rose in any slice of the trial, per second.  The mean
// rate would be too low after a single stall.
double watch_peak_rate(const std::atomic<std::uint64_t>& records,
                       const harness::PlannedLoad& load) {
    harness::PacedClock& clock = harness::machine_clock();
    const auto slices = std::clamp<std::uint64_t>(load.duration_ns / 10 / kTrialSliceNs, 5, 50);
    double peak_per_s = 0;
    for (std::uint64_t slice = 0; slice < slices; ++slice) {
        const std::uint64_t begin_ns = clock.monotonic_ns();
        const std::uint64_t before = records;
        clock.wait_until(begin_ns + kTrialSliceNs);
        const auto added = static_cast<double>(records - before);
        const auto elapsed_ns = static_cast<double>(clock.monotonic_ns() - begin_ns);
        peak_per_s = std::max(peak_per_s, added * 1e9 / elapsed_ns);
    }
    return peak_per_s;
}

// Runs the load's writers on a new database, and returns their peak rate in records per second.
Result<double> run_trial(const harness::Driver& driver, const harness::OpenRequest& request,
                         const harness::PlannedLoad& load) {
    const auto system = driver.open(request);
    if (!system) return system.error();
    const std::string payload(load.record_bytes, 'x');
    const std::vector<Bytes> batch(load.batch, walrus::as_bytes(payload));
    std::atomic<std::uint64_t> records = 0;
    std::vector<std::jthread> writers;
    for (std::uint32_t writer = 0; writer < request.writers; ++writer) {
        auto producer = (*system)->producer(writer);
        if (!producer) return producer.error();
        writers.emplace_back([&, own = std::move(*producer)](const std::stop_token& stop) {
            while (!stop.stop_requested() && own->append(0, batch)) records += batch.size();
        });
    }
    const double peak_per_s = watch_peak_rate(records, load);
    for (std::jthread& writer : writers) writer.request_stop();
    return peak_per_s;
}

}  // namespace

Result<std::uint64_t> estimate_log_bytes(const harness::Driver& driver,
                                         const harness::OpenRequest& request,
                                         const harness::PlannedLoad& load) {
    std::error_code error;
    auto rate_per_s = static_cast<double>(load.rate_per_s);
    if (load.rate_per_s == 0 && load.duration_ns > 0) {
        harness::OpenRequest trial = request;
        trial.directory += "/trial";
        trial.settings["recycled_log"] = std::to_string(kTrialLogBytes);
        const auto peak_per_s = run_trial(driver, trial, load);
        std::filesystem::remove_all(trial.directory, error);
        if (!peak_per_s) return peak_per_s.error();
        rate_per_s = *peak_per_s;
    }
    const std::uint64_t records =
        load.fixed_bytes / load.record_bytes +
        static_cast<std::uint64_t>(kRateMargin * rate_per_s *
                                   static_cast<double>(load.duration_ns) / 1e9);
    const auto memory_bytes =
        static_cast<std::uint64_t>(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE));
    return std::min<std::uint64_t>(
        {records * (load.record_bytes + kRecordOverheadBytes), memory_bytes / 2,
         std::filesystem::space(request.directory, error).available / 2});
}

}  // namespace walrus::compare

#include "harness/streams/broker_warm_up.h"

#include <fmt/format.h>

#include <algorithm>

#include "harness/driver/settings.h"
#include "harness/streams/stream_session.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kWarmUpSliceNs = 2'000'000'000;
constexpr std::ptrdiff_t kLevelSlices = 3;

// Returns the throughput of each slice, in records per second.
Result<std::vector<double>> run_slices(System& system, const LoadRequest& request,
                                       PacedClock& clock, std::uint64_t limit_ns) {
    const std::uint64_t deadline_ns = clock.monotonic_ns() + limit_ns;
    // While a JIT compiler is busy, the throughput can stay level for a few seconds.
    const std::uint64_t earliest_ns = deadline_ns - limit_ns * 2 / 3;
    const auto session = StreamSession::open(system, request, clock, {});
    if (!session) return session.error();
    std::vector<double> rates;
    while (rates.empty() ||
           clock.monotonic_ns() < (has_levelled_off(rates) ? earliest_ns : deadline_ns)) {
        const std::uint64_t begin_ns = clock.monotonic_ns();
        const auto slice = (*session)->run_window(0, kWarmUpSliceNs);
        if (!slice) return slice.error();
        if (!slice->first_error.empty()) return Error{Errc::kIo, slice->first_error};
        // The time includes the wait for the consumers, so that their code path counts too.
        rates.push_back(static_cast<double>(slice->write.records + slice->write.in_flight_at_end) *
                        kNsPerSecond / static_cast<double>(clock.monotonic_ns() - begin_ns));
    }
    return rates;
}

}  // namespace

bool has_levelled_off(const std::vector<double>& rates) {
    if (std::ssize(rates) <= kLevelSlices) return false;
    const auto recent = rates.end() - kLevelSlices;
    return *std::max_element(recent, rates.end()) <=
           1.05 * *std::max_element(rates.begin(), recent);
}

Result<std::string> warm_up_brokers(System& system, LoadRequest request, PacedClock& clock,
                                    std::uint64_t limit_ns) {
    if (limit_ns == 0) return std::string("none");
    Workload& workload = request.row.workload;
    request.row.measure = workload.readers > 0 ? Measure::kTail : Measure::kAppend;
    request.watches_machine = false;
    workload.rate_per_s = 0;
    workload.max_bytes = 0;
    // A small window keeps the batches small, so the brokers handle many requests.
    workload.outstanding = 200;
    const std::uint64_t begin_ns = clock.monotonic_ns();
    const auto rates = run_slices(system, request, clock, limit_ns);
    if (!rates) return Error{rates.error().code, "warming up: " + rates.error().message};
    const std::uint64_t took_ns = clock.monotonic_ns() - begin_ns;
    WALRUS_RETURN_IF_ERROR(system.delete_topics());
    return fmt::format("{} after {} of this workload",
                       has_levelled_off(*rates) ? "stable" : "not yet stable",
                       format_duration(took_ns));
}

}  // namespace walrus::harness

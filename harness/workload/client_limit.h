// Measures the CPU time of the clients, and decides whether a client limited the rate.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

#include "harness/workload/figures.h"
#include "harness/workload/window.h"

namespace walrus::harness {

// The kernel counts CPU time in ticks of 10 ms, which is too coarse for a shorter measurement.
inline constexpr std::uint64_t kMinJudgedNs = 300'000'000;
// A thread, a disk or a link is saturated if it is busy for this share of the time.
inline constexpr double kSaturatedShare = 0.8;

// Measures this process and the Java client's processes, from its construction on.
class ClientCpuMeter {
public:
    ClientCpuMeter(const std::vector<pid_t>& java_clients, std::uint64_t now_ns);

    // Returns the costs so far.  A thread that has ended counts only in the total of its process.
    std::vector<ClientCost> read(std::uint64_t now_ns) const;
    // Returns when to call read() for a timed load, whose threads end together with the window.
    static std::uint64_t last_moment_ns(const Window& window);

private:
    std::vector<pid_t> pids_;
    std::vector<ProcessTotals> begin_;
    std::uint64_t begin_ns_;
};

// Describes a client thread that was hardly ever idle, or returns "" if there is none.  A thread
// that waits for a CPU is not idle, so the result also holds on a busy host.  A thread that only
// polls for a response is idle.
std::string saturated_client(const std::vector<ClientCost>& clients, const BrokerCost& brokers);

inline constexpr double kReachedRateShare = 0.95;

// Returns true if the load had a fixed rate, and kReachedRateShare of that rate was delivered.
bool has_reached_offered_rate(const WriteFigures& write, const ReadFigures& read);

// Returns true if the step failed just above the result of the search, and so shows its limit.
bool decides_search(const WriteFigures& write, const SearchStep& step);

// Returns the evidence that a client limited the measured rate, or "".  A load that reached its
// offered rate had no limit.  For a rate search, the steps just above its result decide.
std::string client_limit_of(const WriteFigures& write, const ReadFigures& read);

}  // namespace walrus::harness

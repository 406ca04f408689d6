// Bystander: another application, whose latency shows whether a step's load hurts other clients.
#pragma once

#include <atomic>
#include <future>
#include <mutex>
#include <vector>

#include "harness/driver/steps.h"
#include "harness/metrics/histogram.h"
#include "harness/metrics/paced_clock.h"

namespace walrus::harness {

// Sends 500 small requests a second.  Latency counts from the time at which a request is due, so a
// stall counts for every request that it delays.  Used by one thread.
class Bystander {
public:
    explicit Bystander(PacedClock& clock) : clock_(clock) {}
    ~Bystander() { end_ns_ = 0; }
    Bystander(const Bystander&) = delete;
    Bystander& operator=(const Bystander&) = delete;

    // Opens the connections, and starts sending.  `client` and `topic` must outlive this object.
    Status start(const RequestClient& client, const TopicSet& topic, StepAction action);
    // Waits for the requests that were due before `end_ns`, and returns the latencies.
    Result<Histogram> finish(std::uint64_t end_ns);

private:
    // Sends one connection's requests, the first of which is due at `due_ns`.
    Status send(const std::function<Status()>& request, std::uint64_t due_ns);

    PacedClock& clock_;
    std::atomic<std::uint64_t> end_ns_ = UINT64_MAX;
    std::mutex mutex_;  // Guards `latency_`.
    Histogram latency_;
    std::vector<std::future<Status>> connections_;
};

}  // namespace walrus::harness

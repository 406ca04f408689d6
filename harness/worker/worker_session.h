// WorkerSession: the load that one benchmark runs on a worker.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "harness/streams/load_generator.h"

namespace walrus::harness {

// Used by one thread at a time.  The destructor stops the load.
class WorkerSession {
public:
    explicit WorkerSession(std::unique_ptr<System> system);

    // Runs the request for `route`, and returns the body of the response.
    Result<std::string> handle(const std::string& route, const std::string& body);

private:
    // The benchmark's clock, estimated from this machine's clock and their difference.
    class BenchmarkClock final : public PacedClock {
    public:
        std::uint64_t monotonic_ns() override { return kernel_clock().monotonic_ns() - ahead_ns; }
        std::uint64_t wall_ms() override { return kernel_clock().wall_ms(); }
        void wait_until(std::uint64_t ns) override { kernel_clock().wait_until(ns + ahead_ns); }
        const char* source() const override { return "the benchmark's clock"; }

        std::atomic<std::uint64_t> ahead_ns{0};  // Wraps around if this machine's clock is behind.
    };

    Result<std::string> dispatch(const std::string& route, const std::string& body);

    std::unique_ptr<System> system_;
    BenchmarkClock clock_;
    std::string payload_file_;
    bool is_in_phase_ = false;
    std::unique_ptr<LoadGenerator> generator_;  // Null until the load has started.
};

}  // namespace walrus::harness

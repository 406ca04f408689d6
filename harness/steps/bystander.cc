#include "harness/steps/bystander.h"

namespace walrus::harness {
namespace {

constexpr std::uint32_t kBystanderConnections = 32;
constexpr std::uint64_t kBystanderIntervalNs = 2'000'000;

}  // namespace

Status Bystander::start(const RequestClient& client, const TopicSet& topic, StepAction action) {
    std::vector<std::function<Status()>> requests;
    for (std::uint32_t number = 0; number < kBystanderConnections; ++number) {
        requests.push_back(client.make_bystander(topic, action, number));
        if (!requests.back()) return Error{Errc::kUnsupported, "the driver has no bystander"};
        // The first request opens the connection.
        WALRUS_RETURN_IF_ERROR(requests.back()());
    }
    std::uint64_t due_ns = clock_.monotonic_ns();
    for (auto& request : requests) {
        connections_.push_back(
            std::async(std::launch::async, &Bystander::send, this, std::move(request), due_ns));
        due_ns += kBystanderIntervalNs;
    }
    return {};
}

Status Bystander::send(const std::function<Status()>& request, std::uint64_t due_ns) {
    for (;; due_ns += kBystanderConnections * kBystanderIntervalNs) {
        while (clock_.monotonic_ns() < due_ns) clock_.wait_until(due_ns);
        if (due_ns >= end_ns_) return {};
        WALRUS_RETURN_IF_ERROR(request());
        const std::uint64_t latency_ns = clock_.monotonic_ns() - due_ns;
        const std::lock_guard lock(mutex_);
        latency_.record(latency_ns);
    }
}

Result<Histogram> Bystander::finish(std::uint64_t end_ns) {
    end_ns_ = end_ns;
    for (std::future<Status>& connection : connections_) WALRUS_RETURN_IF_ERROR(connection.get());
    return latency_;
}

}  // namespace walrus::harness

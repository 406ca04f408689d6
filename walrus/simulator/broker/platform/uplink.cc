#include "walrus/simulator/broker/platform/uplink.h"

#include <algorithm>

namespace walrus::broker_sim {
namespace {

constexpr std::uint64_t kPacketBytes = 1'500;
// Like the rates and the batches of the simulation, this is much smaller than in a real broker.
constexpr std::uint64_t kConnectionQueueBytes = 2 << 20;

}  // namespace

void Uplink::send(testing::SimAddress to, bool is_control, std::string frame) {
    if (bytes_per_second_ == 0 && !is_busy_) return network_.send(self_, to, std::move(frame));
    Connection& connection = connections_[{to, is_control}];
    if (connection.queued_bytes >= kConnectionQueueBytes)
        return context_.count("frames dropped by a full queue");
    connection.queued_bytes += frame.size();
    connection.frames.push_back(std::move(frame));
    if (!is_busy_) send_packet();
}

void Uplink::send_packet() {
    is_busy_ = !connections_.empty();
    if (!is_busy_) return;
    auto next = connections_.upper_bound(last_served_);
    if (next == connections_.end()) next = connections_.begin();
    last_served_ = next->first;
    Connection& connection = next->second;
    const std::uint64_t bytes =
        std::min(kPacketBytes, connection.queued_bytes - connection.sent_bytes);
    connection.sent_bytes += bytes;
    while (!connection.frames.empty() &&
           connection.frames.front().size() <= connection.sent_bytes) {
        connection.sent_bytes -= connection.frames.front().size();
        connection.queued_bytes -= connection.frames.front().size();
        network_.send(self_, last_served_.first, std::move(connection.frames.front()));
        connection.frames.pop_front();
    }
    if (connection.frames.empty()) connections_.erase(next);
    context_.schedule().after(
        bytes_per_second_ == 0 ? 0 : bytes * testing::kSecondNs / bytes_per_second_,
        [this] { send_packet(); });
}

}  // namespace walrus::broker_sim

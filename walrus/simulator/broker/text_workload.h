// TextWorkload: clients of the text protocol put records, and take them from the shared cursor.
#pragma once

#include <array>
#include <set>

#include "walrus/protocol/text_codec.h"
#include "walrus/simulator/broker/workload.h"

namespace walrus::broker_sim {

class TextWorkload final : public Workload {
public:
    explicit TextWorkload(BrokerCluster& cluster);

    std::string finish() override;

private:
    using Link = std::shared_ptr<SimConnection>;

    // Sends one random command, and schedules the next.
    void act(Link& link);
    // Checks the reply to a GET.  `is_after_puts` says that every PUT had ended before it was sent.
    void on_get(const protocol::TextReply& reply, bool is_after_puts);

    BrokerCluster& cluster_;
    SimContext& context_;
    std::array<Link, 2> links_;
    std::uint64_t puts_ = 0;  // A record's value is the number of its PUT.
    std::uint64_t pending_puts_ = 0;
    std::uint64_t unconfirmed_gets_ = 0;  // Each of these may have consumed one record.
    std::set<std::uint64_t> acknowledged_;
    std::set<std::uint64_t> taken_;
    bool is_finishing_ = false;
    bool is_drained_ = false;
};

}  // namespace walrus::broker_sim

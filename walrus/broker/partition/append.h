// An append on its way through a partition's appender.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "walrus/base/ticket_table.h"
#include "walrus/broker/broker.h"
#include "walrus/broker/core.h"

namespace walrus::broker {

class PartitionAppender;

using AppendDone = std::function<void(const AppendResult&)>;

struct PendingAppend {
    cluster::Batch batch;
    AppendDone done;
    std::uint64_t number = 0;  // Appends are submitted in this order.
    std::uint64_t began_ns = 0;
    std::uint64_t deadline_ms = 0;               // It is 0 until the append is held back.
    bool is_from_client = false;                 // Only a client's append is forwarded.
    std::int64_t append_time_ms = -1;            // It is -1 if the records keep their timestamps.
    cluster::NodeId sent_to = cluster::kNobody;  // The broker that it was forwarded to.
    bool has_asked_coordinator = false;
    std::string transactional_id = {};            // See AppendOptions.
    std::uint64_t serial = 0;                     // Only a marker of a coordinator log has one.
    std::optional<AppendOutcome> rejection = {};  // The coordinator has rejected the batch.
    bool keeps_codec = false;                     // Its recompression has failed.
};

using PendingAppends = std::map<std::uint64_t, PendingAppend>;  // By number.

inline std::vector<std::uint64_t> tickets_by_number(TicketTable<PendingAppend>& appends) {
    std::vector<std::uint64_t> tickets = appends.tickets();
    std::ranges::sort(tickets, {},
                      [&](std::uint64_t ticket) { return appends.find(ticket)->number; });
    return tickets;
}

}  // namespace walrus::broker

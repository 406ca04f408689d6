// Calls the functions behind the admin routes of a simulated broker.
#pragma once

#include <functional>

#include "walrus/node/cluster/member_admin.h"
#include "walrus/simulator/broker/broker_host.h"

namespace walrus::broker_sim {

// Runs an operation, and counts its success under `verb`, which must be a string literal.  `done`
// runs once, never before this returns.  kTimeout: the outcome is unknown.
void call_admin(
    SimContext& context, BrokerHost& host, std::string_view verb,
    node::OperationRequest request = {},
    std::function<void(const Status&)> done = [](const Status&) {});

using MakePage = std::function<node::AdminPagePtr(const node::AdminSource&)>;

// Builds all parts of an admin page.  As in walrusd, their text is written outside the main loop.
// `done` runs once, outside the broker's loops, and never before this returns.
void read_admin_page(SimContext& context, BrokerHost& host, MakePage make,
                     std::function<void(const Result<std::string>&)> done);
// Builds a random admin page.
void read_any_admin_page(SimContext& context, BrokerHost& host);

}  // namespace walrus::broker_sim

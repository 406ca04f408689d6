// The capacity limits of a broker and its cluster, and how much of each is used.
//
// A capacity limit bounds something that accumulates, such as topics or connections.  The list that
// limit_usage() returns feeds the metrics, the server log, GET /v1/node and `walrus-cli doctor`. To
// add a limit, extend that function and the table in docs/kafka/limits.md.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace walrus::node {

struct AdminSource;
class Exposition;

enum class LimitState : std::uint8_t {
    kOk,
    kNear,  // At least 80% is used.
    kReached,
};

std::string_view limit_state_name(LimitState state);

struct LimitUsage {
    std::string name;  // The value of the metrics' label "limit".  Released names must not change.
    std::uint64_t used = 0;
    std::uint64_t max = 0;
    std::string_view remedy;  // A string literal.

    LimitState state() const;
    // Returns a sentence with the name and the numbers, and with the remedy unless the state is
    // kOk.
    std::string describe() const;
};

// Called on the event loop.  Its cost does not depend on partitions, segments or groups.
std::vector<LimitUsage> limit_usage(const AdminSource& source);

void add_limit_metrics(const std::vector<LimitUsage>& limits, Exposition& out);

// Decides when a limit is worth a line in the server log.
class LimitWarnings {
public:
    // Returns a message for each limit that has become near or reached.  The same message is
    // returned again only after the usage has been below 70%.
    std::vector<std::string> update(const std::vector<LimitUsage>& limits);

private:
    std::map<std::string, LimitState> reported_;
};

}  // namespace walrus::node

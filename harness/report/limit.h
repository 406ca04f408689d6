// Limit: the resource that kept a measurement from being faster, with the evidence.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace walrus::harness {

enum class LimitKind {
    kUnknown,      // The evidence says why the harness cannot tell.
    kOfferedRate,  // The system kept up with a fixed rate.
    kClient,       // A client's thread, its window, or a driver's client program.
    kBrokerThread,
    kEngineThread,
    kHostCpus,
    kSyncs,
    kDiskBandwidth,
    kDiskRequests,
    kLink,
};

struct Utilization {
    std::string resource;      // "broker thread walrusd", "disk vda", "host CPUs".
    double busy_share = 0;     // The part of the time in which it was working, from 0 to 1.
    double waiting_share = 0;  // For a thread, the part in which it waited for a CPU.
};

struct Limit {
    LimitKind kind = LimitKind::kUnknown;
    std::string evidence = {};                  // A sentence with the numbers, without a full stop.
    std::vector<Utilization> utilization = {};  // Every resource that was observed.
};

// Returns the name for programs, such as "broker-thread".
std::string_view limit_key(LimitKind kind);
// Returns the name for a table cell or a sentence, such as "a broker thread".
std::string_view limit_name(LimitKind kind);
// Returns "limited by syncs: EVIDENCE", or "limit unknown: REASON".
std::string limit_text(const Limit& limit);

}  // namespace walrus::harness

#include "harness/report/limit.h"

#include <fmt/format.h>

#include <utility>

namespace walrus::harness {
namespace {

std::pair<std::string_view, std::string_view> key_and_name_of(LimitKind kind) {
    switch (kind) {
        case LimitKind::kUnknown: break;
        case LimitKind::kOfferedRate: return {"offered-rate", "the offered rate"};
        case LimitKind::kClient: return {"client", "the client"};
        case LimitKind::kBrokerThread: return {"broker-thread", "a broker thread"};
        case LimitKind::kEngineThread: return {"engine-thread", "an engine thread"};
        case LimitKind::kHostCpus: return {"host-cpus", "the host's CPUs"};
        case LimitKind::kSyncs: return {"syncs", "syncs"};
        case LimitKind::kDiskBandwidth: return {"disk-bandwidth", "disk bandwidth"};
        case LimitKind::kDiskRequests: return {"disk-iops", "disk IOPS"};
        case LimitKind::kLink: return {"link", "a network link"};
    }
    return {"unknown", "an unknown cause"};
}

}  // namespace

std::string_view limit_key(LimitKind kind) {
    return key_and_name_of(kind).first;
}

std::string_view limit_name(LimitKind kind) {
    return key_and_name_of(kind).second;
}

std::string limit_text(const Limit& limit) {
    if (limit.kind == LimitKind::kUnknown) return "limit unknown: " + limit.evidence;
    return fmt::format("limited by {}: {}", limit_name(limit.kind), limit.evidence);
}

}  // namespace walrus::harness

// FaultRules: what a fault file system shall do wrong, and how often it did.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/result.h"

namespace walrus::harness {

enum class DiskOp { kRead, kWrite, kSync };
// "read", "write", "sync".
std::string_view disk_op_name(DiskOp op);

struct FaultRule {
    DiskOp op = DiskOp::kSync;
    std::string below;  // Paths at or below this one.
    int error = 0;      // errno; 0: only slow.
    std::uint64_t delay_ms = 0;
    std::uint64_t times = ~std::uint64_t{0};
    bool flips = false;  // kRead: one bit of what is read is another.
};

// What an operation shall do.
struct FaultEffect {
    int error = 0;
    std::uint64_t delay_ms = 0;
    bool flips = false;
};

// Thread-safe.
class FaultRules {
public:
    void add(FaultRule rule);
    // Those at or below; the count of what they did stays.
    void clear(const std::string& below);
    // Rules with an error are skipped for a call that cannot report one, such as sync().
    FaultEffect effect_on(DiskOp op, const std::string& path, bool can_fail = true);
    // How often a rule applied.
    std::uint64_t hits() const;
    // "sync of data/shard-0/17.log", of the last time; "": never.
    std::string last_hit() const;

private:
    mutable std::mutex mutex_;
    std::vector<FaultRule> rules_;
    std::uint64_t hits_ = 0;
    std::string last_hit_;
};

}  // namespace walrus::harness

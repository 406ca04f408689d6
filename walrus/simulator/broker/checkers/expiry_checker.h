// ExpiryChecker: checks that one committed offset, producer id or transactional id expires in time.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "walrus/simulator/broker/sim_context.h"

namespace walrus::broker_sim {

// The retention of offsets, producer ids and transactional ids in the expiry workload.
inline constexpr std::uint64_t kRetentionMs = 4'000;

class ExpiryChecker {
public:
    // Returns whether the responsible broker has the object, or nothing if there is no such broker.
    using Probe = std::function<std::optional<bool>()>;

    // Counts each expiry as `event`, which is a string literal.
    ExpiryChecker(SimContext& context, std::string name, std::string_view event, Probe probe);

    // A request that stores the object was acknowledged.  It must be kept until `until_ms`.
    void on_stored(std::uint64_t until_ms);
    // The object is in use.  If it still exists, it must be kept until `until_ms`.
    void on_used(std::uint64_t until_ms);
    // A request that was sent may end the object's use, so it can expire from `from_ms` on.
    void on_released(std::uint64_t from_ms);
    // Checks that the object has not expired early.  Returns whether it exists, if that is known.
    std::optional<bool> check();

    const std::string& name() const { return name_; }

private:
    SimContext& context_;
    const std::string name_;
    const std::string_view event_;
    const Probe probe_;
    bool is_stored_ = false;
    std::uint64_t kept_until_ms_ = 0;
};

}  // namespace walrus::broker_sim

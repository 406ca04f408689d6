#include "walrus/broker/share/share_context.h"

#include <fmt/format.h>

#include "walrus/base/log.h"
#include "walrus/base/printable.h"
#include "walrus/broker/notes.h"
#include "walrus/broker/share/batch_run.h"
#include "walrus/cluster/metadata/note_budget.h"
#include "walrus/cluster/metadata/share_state.h"

namespace walrus::broker {

std::string group_configs_note(std::string_view group) {
    constexpr int kGroupResourceType = 32;
    return configs_note(kGroupResourceType, group);
}

ShareConfig ShareContext::config_of(std::string_view group) const {
    const std::string& bytes = core.state().note(group_configs_note(group)).text;
    return share_config(decode_config_values(bytes).value_or(ConfigValues()), options());
}

bool ShareContext::has_group(std::string_view group) const {
    return core.state().note(cluster::share_group_note(group)).version != 0;
}

// The last quarter of the budget is left for the growth of the existing states.
bool ShareContext::admit_state(std::string_view group) {
    const auto budget = cluster::note_budget(core.state(), cluster::NoteKind::kShareGroups);
    if (budget.used_bytes < budget.limit_bytes / 4 * 3) return true;
    warn(
        fmt::format("share group '{}' cannot be created or read further partitions: share groups "
                    "use more than three quarters of their {} bytes of metadata; delete unused "
                    "share groups",
                    group, budget.limit_bytes));
    return false;
}

void ShareContext::cache(std::shared_ptr<const BatchRun> run) {
    constexpr std::uint64_t kCachedRunBytes = 16 << 20;
    cached_bytes += cached_runs.emplace_back(std::move(run))->memory_bytes();
    for (; cached_bytes > kCachedRunBytes && cached_runs.size() > 1; cached_runs.pop_front())
        cached_bytes -= cached_runs.front()->memory_bytes();
}

void ShareContext::warn(const std::string& message) {
    if (log_limiter.is_due(message, core.loop.now_ms())) log(LogLevel::kWarn, printable(message));
}

}  // namespace walrus::broker

#include "walrus/broker/groups/group_world.h"

#include <fmt/format.h>

#include "walrus/base/log.h"

namespace walrus::broker {

std::string_view group_limit_name(GroupLimit limit) {
    switch (limit) {
        case GroupLimit::kActiveGroups: return "max_active_groups";
        case GroupLimit::kClassicMembers: return "group_max_size";
        case GroupLimit::kConsumerMembers: return "group_consumer_max_size";
        case GroupLimit::kMemberBytes: return "group_max_member_bytes";
        case GroupLimit::kMetadataBytes: break;
    }
    return "single_group_metadata_bytes";
}

bool is_in_log(std::string_view group, std::uint32_t log) {
    return log == kAllLogs || cluster::coordinator_log_number(group) == log;
}

void GroupWorld::give_answers() {
    if (answering) return;  // The loop below goes on.
    answering = true;
    while (!answers.empty()) {
        const std::function<void()> next = std::move(answers.front());
        answers.pop_front();
        next();
    }
    answering = false;
}

void GroupWorld::set_idle(const std::string& group, bool is_idle) {
    if (is_idle)
        idle.insert(group);
    else
        idle.erase(group);
}

void GroupWorld::reject(GroupLimit limit, std::string_view group, std::size_t size) {
    ++rejections[static_cast<std::size_t>(limit)];
    const std::string setting(group_limit_name(limit));
    if (!log_limiter.is_due(setting, loop.now_ms())) return;
    std::string_view unit = "members";
    std::size_t allowed = options.max_group_members;
    if (limit == GroupLimit::kConsumerMembers) {
        allowed = options.max_consumer_group_members;
    } else if (limit == GroupLimit::kActiveGroups) {
        unit = "groups with members";
        allowed = options.max_groups;
    } else if (limit == GroupLimit::kMemberBytes) {
        unit = "bytes of subscription or assignment for one member";
        allowed = options.max_member_bytes;
    }
    log(LogLevel::kWarn,
        fmt::format("rejected a request of consumer group '{:.200}': it needs {} {}, but the limit "
                    "is {}; raise {} on every broker",
                    group, size, unit, allowed, setting));
}

void GroupWorld::report_write_failure(std::string_view group, const Error& error) {
    if (error.code == Errc::kTooLarge)
        ++rejections[static_cast<std::size_t>(GroupLimit::kMetadataBytes)];
    if (!log_limiter.is_due(fmt::format("write {}", static_cast<int>(error.code)), loop.now_ms()))
        return;
    log(LogLevel::kWarn, fmt::format("the members of consumer group '{:.200}' may have to rejoin "
                                     "after a coordinator failover: {}",
                                     group, error.to_string()));
}

}  // namespace walrus::broker

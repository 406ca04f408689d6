// CheckQueue: the times at which the coordinator must check transactional ids, earliest first.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace walrus::broker {

// Holds at most one time per id.  Used by one thread at a time.
class CheckQueue {
public:
    // Schedules a check of the id, unless an earlier one is scheduled.
    void schedule(const std::string& name, std::uint64_t due_ms) {
        const auto [found, is_new] = due_ms_.try_emplace(name, due_ms);
        if (!is_new && found->second <= due_ms) return;
        if (!is_new) earliest_first_.erase({std::exchange(found->second, due_ms), name});
        earliest_first_.emplace(due_ms, name);
    }

    void cancel(const std::string& name) {
        if (const auto found = due_ms_.extract(name)) earliest_first_.erase({found.mapped(), name});
    }

    // Removes and returns up to `limit` ids whose time has come.
    std::vector<std::string> take_due(std::uint64_t now_ms, std::size_t limit) {
        std::vector<std::string> names;
        while (names.size() < limit && has_due(now_ms)) {
            auto due = earliest_first_.extract(earliest_first_.begin());
            due_ms_.erase(due.value().second);
            names.push_back(std::move(due.value().second));
        }
        return names;
    }

    bool has_due(std::uint64_t now_ms) const {
        return !earliest_first_.empty() && earliest_first_.begin()->first <= now_ms;
    }

private:
    std::map<std::string, std::uint64_t> due_ms_;
    std::set<std::pair<std::uint64_t, std::string>> earliest_first_;  // The inverse of `due_ms_`.
};

}  // namespace walrus::broker

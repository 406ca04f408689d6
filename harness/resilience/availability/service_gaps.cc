#include "harness/resilience/availability/service_gaps.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

namespace walrus::harness {
namespace {

constexpr std::uint64_t kNeverServed = UINT64_MAX;

// One record that waits for its acknowledgement, its delivery or the commit of its offset.
struct Demand {
    std::uint64_t due_ns = 0;
    std::uint64_t served_ns = 0;  // 0 for a failed append, which waits until any append succeeds.
};

// A consumer or group, and a partition.
using ReaderPartition = std::pair<std::uint32_t, std::uint32_t>;

// When each consumer or group first passed each offset, by reading or by committing.
class OffsetTimes {
public:
    OffsetTimes(const History& history, Service service) {
        if (service == Service::kCommits) {
            for (const CommitOp& commit : history.commits) {
                add({commit.group, commit.topic}, commit.offset, commit.at_ns);
            }
            return;
        }
        for (const PollOp& poll : history.polls) {
            if (poll.final_read || (!poll.group && history.header.consumers == 0)) continue;
            for (const RecordRun& run : poll.runs) {
                add({history.header.reader_of(poll), poll.topic}, run.offset + run.count,
                    poll.end_ns);
            }
        }
    }

    std::uint64_t passed_ns(ReaderPartition key, std::uint64_t offset) const {
        const auto ends = times_.find(key);
        if (ends == times_.end()) return kNeverServed;
        const auto end = ends->second.upper_bound(offset);
        return end == ends->second.end() ? kNeverServed : end->second;
    }

private:
    void add(ReaderPartition key, std::uint64_t end, std::uint64_t at_ns) {
        auto& ends = times_[key];
        if (ends.empty() || end > ends.rbegin()->first) ends.emplace(end, at_ns);
    }

    std::map<ReaderPartition, std::map<std::uint64_t, std::uint64_t>> times_;
};

// The offsets at which records were read.  Not every system reports them to the producer.
class ReadOffsets {
public:
    explicit ReadOffsets(const History& history) {
        for (const PollOp& poll : history.polls) {
            for (const RecordRun& run : poll.runs) {
                for (std::uint64_t i = 0; i < run.count; ++i) {
                    offsets_.try_emplace({run.writer, run.sequence + i}, run.offset + i);
                }
            }
        }
    }

    std::optional<std::uint64_t> of(const AppendOp& append) const {
        const auto found = offsets_.find({append.writer, append.sequence});
        return found == offsets_.end() ? append.offset : found->second;
    }

private:
    std::map<std::pair<std::uint32_t, std::uint64_t>, std::uint64_t> offsets_;
};

std::map<ReaderPartition, std::vector<Demand>> demands_for(
    const History& history, const std::vector<const AppendOp*>& appends, Service service) {
    std::map<ReaderPartition, std::vector<Demand>> demands;
    if (service == Service::kWrites) {
        for (const AppendOp* append : appends) {
            const bool is_served = append->outcome == Outcome::kAcknowledged;
            demands[{0, append->topic}].push_back(
                {append->due_ns, is_served ? append->done_ns : 0});
        }
        return demands;
    }
    const OffsetTimes times(history, service);
    const ReadOffsets offsets(history);
    const HistoryHeader& header = history.header;
    const std::uint32_t readers = service == Service::kReads ? header.readers() : header.groups;
    for (const AppendOp* append : appends) {
        const auto offset = offsets.of(*append);
        const bool is_stored = offset && append->outcome == Outcome::kAcknowledged;
        for (std::uint32_t reader = 0; reader < readers; ++reader) {
            const ReaderPartition key{reader, append->topic};
            demands[key].push_back({append->due_ns, is_stored ? times.passed_ns(key, *offset) : 0});
        }
    }
    return demands;
}

void add_service_gaps(std::uint32_t partition, std::vector<Demand>& demands, TimeSpan window,
                      std::vector<ServiceGap>& gaps) {
    std::ranges::sort(demands, {}, &Demand::due_ns);
    std::vector<std::uint64_t> services(demands.size() + 1, kNeverServed);
    std::ranges::transform(demands, services.begin(), &Demand::served_ns);
    std::ranges::sort(services);
    auto next = demands.begin();  // The first demand that is due after `last_ns`.
    std::uint64_t last_ns = 0;
    std::uint64_t backlog_until_ns = 0;
    for (const std::uint64_t served_ns : services) {
        for (; next != demands.end() && next->due_ns <= last_ns; ++next) {
            backlog_until_ns = std::max(backlog_until_ns, next->served_ns);
        }
        const bool is_idle = backlog_until_ns <= last_ns;
        if (is_idle && next == demands.end()) return;
        const TimeSpan time{std::max(is_idle ? next->due_ns : last_ns, window.begin_ns),
                            served_ns == kNeverServed ? window.end_ns : served_ns};
        if (time.begin_ns < std::min(time.end_ns, window.end_ns)) gaps.push_back({partition, time});
        last_ns = served_ns;
    }
}

}  // namespace

std::vector<ServiceGap> service_gaps(const History& history,
                                     const std::vector<const AppendOp*>& appends, Service service,
                                     TimeSpan window) {
    std::vector<ServiceGap> gaps;
    for (auto& [key, demands] : demands_for(history, appends, service)) {
        add_service_gaps(key.second, demands, window, gaps);
    }
    return gaps;
}

std::uint64_t covered_ns(std::vector<ServiceGap> gaps) {
    std::ranges::sort(gaps, {}, [](const ServiceGap& gap) { return gap.time.begin_ns; });
    std::uint64_t total_ns = 0;
    std::uint64_t end_ns = 0;
    for (const ServiceGap& gap : gaps) {
        total_ns += gap.time.overlap({end_ns, UINT64_MAX}).length_ns();
        end_ns = std::max(end_ns, gap.time.end_ns);
    }
    return total_ns;
}

}  // namespace walrus::harness

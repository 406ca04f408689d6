#include "harness/resilience/final_reads.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "harness/driver/parallel.h"
#include "harness/resilience/clients/run_builder.h"
#include "harness/resilience/timeouts.h"

namespace walrus::harness {
namespace {

// The time for which a record that a read lacks may be late instead of lost.
constexpr std::uint64_t kLateRecordNs = 5'000'000'000;
// After a restart, the high watermark of a cluster can stay low until the followers have caught up.
constexpr std::uint64_t kLateClusterRecordNs = 30'000'000'000;
constexpr std::uint64_t kReadAgainNs = 1'000'000'000;
// Final reads mostly wait for the broker, up to 10 s each if their topic is gone.
constexpr std::uint32_t kParallelReads = 32;

void for_each_partition(std::uint32_t count, const std::function<void(std::uint32_t)>& work) {
    std::ignore = run_in_parallel(count, kParallelReads, [&](std::uint64_t job) {
        work(static_cast<std::uint32_t>(job));
        return Status();  // The history has the errors.
    });
}

}  // namespace

void FinalReads::read_all(const std::vector<std::uint64_t>& acknowledged_ends) {
    const std::vector<Source> all = sources();
    for_each_partition(header_.topics, [&](std::uint32_t partition) {
        std::vector<Extent> latest(all.size());
        const auto read_up_to = [&](std::size_t source, std::uint64_t end, std::uint64_t wait_ns) {
            context_.clock.poll_until(wait_ns, kReadAgainNs, [&] {
                PollOp poll{.topic = partition, .final_read = true};
                latest[source] = read(all[source], poll);
                context_.history.poll(poll);
                extents_[partition] = std::max(extents_[partition], latest[source]);
                return latest[source].end >= end;
            });
        };
        const std::uint64_t end = acknowledged_ends[partition];
        for (std::size_t i = 0; i < all.size(); ++i) read_up_to(i, end, kLateRecordNs);
        if (!header_.has_lagging_reads || extents_[partition].end < end) return;
        // Another node has every record, so a node that lacks some may still be rejoining.
        for (std::size_t i = 0; i < all.size(); ++i)
            if (latest[i].reached_end && latest[i].end < end)
                read_up_to(i, end, kLateClusterRecordNs);
    });
}

bool FinalReads::is_readable() const {
    return std::ranges::all_of(extents_, &Extent::reached_end);
}

FinalReads::ReadBack FinalReads::read_back(std::optional<std::uint32_t> group) {
    const std::vector<Source> all = sources();
    const std::uint64_t begin_ns = context_.clock.monotonic_ns();
    std::vector<Extent> found(header_.topics);
    for_each_partition(header_.topics, [&](std::uint32_t partition) {
        found[partition] = read_until_recovered(
            {.topic = partition, .group = group, .read_back = true}, all, begin_ns);
    });
    return {.is_readable = std::ranges::all_of(found, &Extent::reached_end),
            .is_complete = std::ranges::equal(found, extents_, std::greater_equal(),
                                              &Extent::records, &Extent::records)};
}

FinalReads::Extent FinalReads::read_until_recovered(const PollOp& blank,
                                                    const std::vector<Source>& all,
                                                    std::uint64_t begin_ns) const {
    const ResilienceCheck& check = context_.request.scenario.check;
    const std::uint64_t late_ns =
        check.timeout_multiplier * (header_.nodes > 1 ? kLateClusterRecordNs : kLateRecordNs);
    const Extent& before = extents_[blank.topic];
    std::uint64_t deadline_ns = begin_ns + write_timeout_ns(check);
    PollOp best_poll;
    Extent best;
    for (std::size_t attempt = 1;; ++attempt) {
        PollOp poll = blank;
        const Extent extent = read(all[(blank.topic + attempt) % all.size()], poll);
        const std::uint64_t now_ns = poll.end_ns;
        if (extent.reached_end) deadline_ns = std::min(deadline_ns, now_ns + late_ns);
        if (extent >= best) {
            best = extent;
            best_poll = std::move(poll);
        }
        const bool has_all =
            header_.retention_ns > 0 ? best.end >= before.end : best.records >= before.records;
        if (best.reached_end && has_all) break;
        if (now_ns >= deadline_ns && attempt >= all.size()) break;
        if (attempt % all.size() == 0) context_.clock.wait_until(now_ns + kReadAgainNs);
    }
    context_.history.poll(best_poll);
    return best;
}

void FinalReads::read_groups(const TopicSet& topics) {
    for (std::uint32_t group = 0; group < header_.groups; ++group) {
        const std::uint64_t at_ns = context_.clock.monotonic_ns();
        auto offsets = context_.system.streams()->committed_offsets(
            topics, topics.groups[group], write_timeout_ns(context_.request.scenario.check));
        if (!offsets)
            return context_.history.stall(fmt::format(
                "cannot read back the offsets of group {}: {}", group, offsets.error().message));
        context_.history.stored_offsets({group, at_ns, std::move(*offsets)});
        if (header_.is_read_process_write) read_back(group);
    }
}

std::vector<FinalReads::Source> FinalReads::sources() const {
    const NodeHealth& health = context_.health;
    std::vector<Source> all;
    const bool reads_each = header_.nodes > 1 && !header_.lacks_node_reads;
    for (std::uint32_t i = 0; reads_each && i < header_.nodes; ++i) {
        const std::string name = context_.system.nodes()->facts(i).name;
        if (!health.down().contains(name) && !health.is_lost(i))
            all.push_back({.name = name, .node = i});
    }
    if (all.empty()) all.push_back({.is_down = health.have_all_exited()});
    return all;
}

Result<std::unique_ptr<Reader>> FinalReads::open_reader(std::uint32_t partition,
                                                        const Source& source) const {
    if (source.node) return context_.system.nodes()->reader(*source.node, partition);
    // A client would look for a server for half a minute.
    if (source.is_down) return Error{Errc::kClosed, "no node is running"};
    return context_.system.reader(partition);
}

FinalReads::Extent FinalReads::read(const Source& source, PollOp& poll) const {
    poll.begin_ns = context_.clock.monotonic_ns();
    poll.node = source.name;
    RunBuilder runs(header_.run_id, poll);
    std::uint64_t records = 0;
    auto reader =
        open_reader(poll.topic + (poll.group ? header_.first_output(*poll.group) : 0), source);
    while (reader) {
        const auto got =
            (*reader)->read_records([&](const IncomingRecord& record) { runs.add(record); });
        poll.reached_end = got && *got == 0;
        if (!got) poll.error = got.error().message;
        if (!got || *got == 0) break;
        records += *got;
    }
    if (!reader) {
        poll.error = reader.error().message;
        // A topic that is gone counts as empty.
        poll.reached_end = reader.error().code == Errc::kNotFound;
    }
    poll.end_ns = context_.clock.monotonic_ns();
    return {.reached_end = poll.reached_end, .end = runs.next_offset(), .records = records};
}

}  // namespace walrus::harness

#include "harness/resilience/history/history_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <unordered_map>

#include "harness/resilience/history/commit_checker.h"
#include "harness/resilience/history/observed_log.h"
#include "harness/resilience/history/operation_checker.h"
#include "harness/resilience/history/output_checker.h"
#include "harness/resilience/history/retention.h"
#include "harness/resilience/history/share_checker.h"

namespace walrus::harness {
namespace {

using observed::contents_of;
using observed::kDamaged;
using observed::kForeign;
using observed::kSequenceBits;
using observed::make_id;
using observed::name_of;
using observed::RecordId;
using observed::TopicLog;

class HistoryJudge {
public:
    HistoryJudge(const History& history, bool linearizable_reads)
        : history_(history),
          linearizable_reads_(linearizable_reads),
          retention_(history),
          logs_(history.header.topics),
          sent_(history.header.writers) {
        verdict_.fates.resize(history.appends.size(), RecordFate::kKept);
        for (const AppendOp& append : history.appends) note_append(append);
    }

    HistoryVerdict run() {
        for (const PollOp& poll : history_.polls) observe(poll);
        for (const PollOp& poll : history_.audits) observe(poll);
        for (const PollOp& poll : history_.read_backs) observe(poll);
        for (const AppendOp& append : history_.appends) {
            if (append.outcome != Outcome::kAcknowledged || !append.offset) continue;
            observe_at(append.topic, *append.offset, make_id(append.writer, append.sequence));
        }
        std::vector<std::vector<const AppendOp*>> by_topic(logs_.size());
        for (const AppendOp& append : history_.appends) by_topic[append.topic].push_back(&append);
        for (std::uint32_t topic = 0; topic < logs_.size(); ++topic) {
            check_order(topic);
            for (const AppendOp* append : by_topic[topic]) {
                check_loss(*append);
                check_consumed(*append);
                check_recovered(*append);
            }
            if (logs_[topic].read_to_end) {
                verdict_.in_log += logs_[topic].final_ids.size();
            } else {
                verdict_.unread_topics.push_back(topic);
            }
            compare_nodes(topic);
            find_stale_reads(topic);
        }
        check_consumers();
        for (std::uint32_t topic = 0; topic < logs_.size(); ++topic) check_empty_reads(topic);
        check_groups();
        check_transactions();
        verdict_.in_log -= verdict_.lost_in_final_crash + lost_on_one_node_;
        check_commits(history_, verdict_);
        check_outputs(history_, verdict_);
        check_operations(history_, verdict_);
        for (const ChurnOp& churn : history_.churn)
            if (churn.lost > 0) note(AnomalyKind::kLostWrite, churn.lost, churn.error);
        const CopiesRecord copies = history_.copies.value_or(CopiesRecord{});
        for (const std::string& what : copies.differ)
            note(AnomalyKind::kReplicaDivergence, 1, what);
        return std::move(verdict_);
    }

private:
    struct Consumer {
        std::vector<const PollOp*> polls;  // Of one topic.
    };

    void note(AnomalyKind kind, std::uint64_t count, const std::string& example) {
        verdict_.note(kind, count, example);
    }

    // Counts an anomaly of one record.
    void note_record(AnomalyKind kind, RecordId id, const std::string& example) {
        note(kind, 1, example);
        const AppendOp* append = find(id);
        if (append == nullptr) return;
        worsen(*append,
               kind == AnomalyKind::kLostWrite ? RecordFate::kLost : RecordFate::kAnomalous);
    }

    // Sets the fate of the append, unless it already has a worse one.
    void worsen(const AppendOp& append, RecordFate fate) {
        RecordFate& known =
            verdict_.fates[static_cast<std::size_t>(&append - history_.appends.data())];
        known = std::max(known, fate);
    }

    std::string place_name(std::uint32_t topic) const {
        return partition_name(history_.header, topic);
    }

    void note_append(const AppendOp& append) {
        sent_[append.writer] = std::max(sent_[append.writer], append.sequence + append.records);
        for (std::uint64_t i = 0; i < append.records; ++i) {
            appends_[make_id(append.writer, append.sequence + i)] = &append;
        }
        switch (append.outcome) {
            case Outcome::kAcknowledged: verdict_.acknowledged += append.records; break;
            case Outcome::kFailed: verdict_.failed += append.records; break;
            case Outcome::kUnknown: verdict_.unknown += append.records; break;
        }
        if (append.outcome == Outcome::kFailed) worsen(append, RecordFate::kFailed);
        if (append.outcome == Outcome::kUnknown) worsen(append, RecordFate::kUnknown);
    }

    const AppendOp* find(RecordId id) const {
        const auto found = appends_.find(id);
        return found == appends_.end() ? nullptr : found->second;
    }

    // Null: nobody sent it to this topic.
    const AppendOp* find_in(std::uint32_t topic, RecordId id) const {
        const AppendOp* append = id == kDamaged || id == kForeign ? nullptr : find(id);
        return append != nullptr && append->topic == topic ? append : nullptr;
    }

    void observe(const PollOp& poll) {
        TopicLog& log = logs_[poll.topic];
        const bool whole = poll.final_read && poll.reached_end;
        log.read_to_end = log.read_to_end || whole;
        if (whole) log.last_final_read_ns = std::max(log.last_final_read_ns, poll.begin_ns);
        for (const RecordRun& run : poll.runs) {
            for (std::uint64_t i = 0; i < run.count; ++i) {
                const RecordId id = make_id(run.writer, run.sequence + i);
                observe_at(poll.topic, run.offset + i, id);
                const AppendOp* const append = find_in(poll.topic, id);
                if (append == nullptr) continue;
                if (whole) log.final_ids.insert(id);
                if (poll.read_back) log.recovered_ids.insert(id);
                if (!poll.final_read && !poll.read_back && append->outcome == Outcome::kUnknown)
                    log.consumed_ns.try_emplace(id, poll.end_ns);
                if (history_.header.retention_ns > 0) log.read_ids.insert(id);
                if (poll.end_ns < append->ending_ns)
                    note_record(AnomalyKind::kOpenVisible, id, name_of(id));
            }
        }
        for (const std::uint64_t offset : poll.damaged) observe_at(poll.topic, offset, kDamaged);
        for (const std::uint64_t offset : poll.foreign) observe_at(poll.topic, offset, kForeign);
        if (poll.read_back && poll.reached_end) log.note_read_back(poll, history_);
        note_fields(AnomalyKind::kWrongKey, poll.topic, poll.wrong_keys);
        note_fields(AnomalyKind::kWrongHeader, poll.topic, poll.wrong_headers);
        note_fields(AnomalyKind::kWrongTimestamp, poll.topic, poll.wrong_timestamps);
    }

    // Counts the records at these offsets, of which a field other than the value has changed.
    void note_fields(AnomalyKind kind, std::uint32_t topic,
                     const std::vector<std::uint64_t>& offsets) {
        TopicLog& log = logs_[topic];
        for (const std::uint64_t offset : offsets) {
            const auto found = log.at.find(offset);
            if (found == log.at.end() || !log.wrong_fields.emplace(kind, offset).second) continue;
            note_record(kind, found->second,
                        fmt::format("{} offset {}", place_name(topic), offset));
        }
    }

    void observe_at(std::uint32_t topic, std::uint64_t offset, RecordId id) {
        TopicLog& log = logs_[topic];
        const auto where = [&] { return fmt::format("{} offset {}", place_name(topic), offset); };
        if (id == kDamaged) {
            // Whatever others got there: damage is no other record.
            if (log.damaged.insert(offset).second) note(AnomalyKind::kCorrupt, 1, where());
            return;
        }
        const auto [at, fresh] = log.at.try_emplace(offset, id);
        if (!fresh) {
            if (at->second == id || !log.others.emplace(offset, id).second) return;
            note(AnomalyKind::kInconsistentOffsets, 1,
                 fmt::format("{}: {} and {}", where(), name_of(at->second), name_of(id)));
        }
        if (id == kForeign) {
            return note(AnomalyKind::kPhantom, 1, fmt::format("{}: {}", where(), name_of(id)));
        }
        check_record(topic, offset, id);
    }

    void check_record(std::uint32_t topic, std::uint64_t offset, RecordId id) {
        TopicLog& log = logs_[topic];
        const auto [first, is_new] = log.place.try_emplace(id, offset);
        if (!is_new) {
            if (first->second == offset) return;
            return note_record(AnomalyKind::kDuplicate, id,
                               fmt::format("{} at offsets {} and {} of {}", name_of(id),
                                           first->second, offset, place_name(topic)));
        }
        const AppendOp* append = find(id);
        if (append == nullptr || append->topic != topic) {
            if (append == nullptr && may_have_been_sent(id)) return;
            return note_record(
                AnomalyKind::kPhantom, id,
                fmt::format("{} at {} offset {}", name_of(id), place_name(topic), offset));
        }
        if (append->outcome == Outcome::kFailed) {
            note_record(AnomalyKind::kFailedVisible, id, name_of(id));
        } else if (append->outcome == Outcome::kUnknown) {
            ++verdict_.unknown_found;
        }
    }

    bool may_have_been_sent(RecordId id) const {
        const std::uint64_t writer = id >> kSequenceBits;
        return !history_.complete && writer < sent_.size() &&
               id >= make_id(static_cast<std::uint32_t>(writer), sent_[writer]);
    }

    // Acknowledged records of a writer are in the order in which it sent them.
    void check_order(std::uint32_t topic) {
        std::vector<RecordId> latest(sent_.size(), 0);  // One past it.
        for (const auto& [offset, id] : logs_[topic].at) {
            const AppendOp* append = find_in(topic, id);
            if (append == nullptr || append->outcome != Outcome::kAcknowledged) continue;
            if (logs_[topic].place.at(id) != offset) continue;  // Its other copy is a duplicate.
            RecordId& last = latest[append->writer];
            if (id < last) {
                note_record(AnomalyKind::kNonmonotonicPoll, id,
                            fmt::format("{} offset {}: {} is stored after {}", place_name(topic),
                                        offset, name_of(id), name_of(last - 1)));
            } else {
                last = id + 1;
            }
        }
    }

    // Looks for the records of an acknowledged append in the final reads.
    void check_loss(const AppendOp& append) {
        if (append.outcome != Outcome::kAcknowledged) return;
        const TopicLog& log = logs_[append.topic];
        if (!log.read_to_end) {
            verdict_.unchecked += append.records;
            worsen(append, RecordFate::kUnknown);
        }
        for (std::uint64_t i = 0; i < append.records; ++i) {
            const RecordId id = make_id(append.writer, append.sequence + i);
            if (damaged_at(append, i)) {
                worsen(append, RecordFate::kAnomalous);
            } else if (log.read_to_end) {
                check_presence(append, id);
            }
        }
    }

    // Checks that the records of an append with an unknown outcome stayed after they were consumed.
    void check_consumed(const AppendOp& append) {
        if (history_.header.rules < 2 || retention_.may_be_expired_at_end(append)) return;
        const TopicLog& log = logs_[append.topic];
        for (std::uint64_t i = 0; i < append.records; ++i) {
            const RecordId id = make_id(append.writer, append.sequence + i);
            const auto consumed = log.consumed_ns.find(id);
            // A delayed append can be stored and consumed after the final read.
            if (consumed == log.consumed_ns.end() || consumed->second >= log.last_final_read_ns)
                continue;
            if (log.final_ids.contains(id) || damaged_at(append, i)) continue;
            note_record(AnomalyKind::kLostWrite, id, name_of(id) + ", which a consumer received");
            ++verdict_.lost_unacknowledged;
            --verdict_.unknown_found;
        }
    }

    // Checks that the acknowledged records of the final reads survived the final crash.  Other
    // records are exempt: one that an earlier kill left unsynced would have been written back by a
    // real kernel.
    void check_recovered(const AppendOp& append) {
        const TopicLog& log = logs_[append.topic];
        if (log.read_back_ns == 0 || retention_.may_be_expired(append, log.read_back_ns)) return;
        if (append.outcome != Outcome::kAcknowledged) return;
        for (std::uint64_t i = 0; i < append.records; ++i) {
            const RecordId id = make_id(append.writer, append.sequence + i);
            if (!log.final_ids.contains(id) || log.recovered_ids.contains(id) ||
                damaged_at(append, i))
                continue;
            // After a failover, only the former leader may still have had the record.
            const bool was_missing = log.ids_before_crash && !log.ids_before_crash->contains(id);
            note_record(AnomalyKind::kLostWrite, id,
                        name_of(id) + (was_missing ? ", which a node lacked before the final crash"
                                                   : " after the final crash"));
            ++(was_missing ? lost_on_one_node_ : verdict_.lost_in_final_crash);
        }
    }

    // Returns the offset of a record, if its acknowledgement or a read told it.
    std::optional<std::uint64_t> offset_of(const AppendOp& append, RecordId id) const {
        const auto& places = logs_[append.topic].place;
        const auto place = places.find(id);
        return place == places.end() ? std::nullopt : std::optional(place->second);
    }

    // Checks that an acknowledged record stayed in the log for as long as it had to.
    void check_presence(const AppendOp& append, RecordId id) {
        const TopicLog& log = logs_[append.topic];
        const bool is_in_log = log.final_ids.contains(id);
        const auto offset = offset_of(append, id);
        if (offset && retention_.was_missed_by_audit(append, *offset)) {
            return note_record(is_in_log ? AnomalyKind::kStaleRead : AnomalyKind::kLostWrite, id,
                               fmt::format("{} was missing at offset {} of {} before it expired",
                                           name_of(id), *offset, place_name(append.topic)));
        }
        if (is_in_log) return;
        if (is_provably_absent(append, id)) {
            note_record(AnomalyKind::kLostWrite, id, name_of(id));
        } else if (log.read_ids.contains(id)) {
            ++verdict_.expired;
        } else {
            ++verdict_.expired_unread;
            ++verdict_.unchecked;
            worsen(append, RecordFate::kUnknown);
        }
    }

    // Returns true if the final reads lack the record, and retention does not explain that.
    bool is_provably_absent(const AppendOp& append, RecordId id) const {
        const TopicLog& log = logs_[append.topic];
        if (log.final_ids.contains(id)) return false;
        if (!retention_.may_be_expired_at_end(append)) return true;
        const auto offset = offset_of(append, id);
        return !log.read_ids.contains(id) && offset &&
               retention_.was_passed_in_time(append, *offset);
    }

    // Whatever their writers were told.
    void check_transactions() {
        struct Parts {
            std::optional<RecordId> there;
            std::optional<RecordId> missing;
        };
        std::map<std::pair<std::uint32_t, std::uint64_t>, Parts> transactions;
        for (const AppendOp& append : history_.appends) {
            const TopicLog& log = logs_[append.topic];
            if (append.ending_ns == 0 || !log.read_to_end || damaged_at(append, 0)) continue;
            const RecordId id = make_id(append.writer, append.sequence);
            Parts& parts = transactions[{append.writer, append.ending_ns}];
            if (is_provably_absent(append, id)) {
                parts.missing = id;
            } else if (log.final_ids.contains(id) || log.read_ids.contains(id)) {
                parts.there = id;
            }
        }
        for (const auto& [which, parts] : transactions)
            if (parts.there && parts.missing)
                note_record(
                    AnomalyKind::kHalfTransaction, *parts.there,
                    name_of(*parts.there) + " is in the log without " + name_of(*parts.missing));
    }

    // It is there, and counted as corrupt already.
    bool damaged_at(const AppendOp& append, std::uint64_t i) const {
        const TopicLog& log = logs_[append.topic];
        const auto place = log.place.find(make_id(append.writer, append.sequence + i));
        return place != log.place.end() && log.damaged.contains(place->second);
    }

    // Returns true if retention may have deleted the record by `at_ns`.
    bool may_be_expired(std::uint32_t topic, RecordId id, std::uint64_t at_ns) const {
        const AppendOp* append = find_in(topic, id);
        return append != nullptr && retention_.may_be_expired(*append, at_ns);
    }

    // Returns the contents of the poll without the records that may be deleted by `at_ns`.
    std::map<std::uint64_t, RecordId> retained_contents(const PollOp& poll,
                                                        std::uint64_t at_ns) const {
        auto contents = contents_of(poll);
        std::erase_if(contents, [&](const auto& entry) {
            return may_be_expired(poll.topic, entry.second, at_ns);
        });
        return contents;
    }

    void compare_nodes(std::uint32_t topic) {
        std::vector<const PollOp*> reads;
        for (const PollOp& poll : history_.polls) {
            if (!poll.final_read || !poll.reached_end || poll.topic != topic) continue;
            // A follower that was still catching up has been read again.
            if (history_.header.has_lagging_reads)
                std::erase_if(reads, [&](const PollOp* read) { return read->node == poll.node; });
            reads.push_back(&poll);
        }
        for (const PollOp* read : reads) {
            const PollOp& poll = *read;
            const PollOp* const first = reads.front();
            if (poll.node == first->node) continue;
            const std::uint64_t at_ns = std::max(first->end_ns, poll.end_ns);
            const auto expected = retained_contents(*first, at_ns);
            const auto contents = retained_contents(poll, at_ns);
            const auto [a, b] =
                std::mismatch(expected.begin(), expected.end(), contents.begin(), contents.end());
            if (a == expected.end() && b == contents.end()) continue;
            const std::uint64_t offset = std::min(a == expected.end() ? b->first : a->first,
                                                  b == contents.end() ? a->first : b->first);
            note(AnomalyKind::kReplicaDivergence, 1,
                 fmt::format("{} from offset {}: {} has {} records, {} has {}", place_name(topic),
                             offset, first->node, expected.size(), poll.node, contents.size()));
        }
    }

    // Final reads of one node, one after the other: what the last one has, the others had to have.
    void find_stale_reads(std::uint32_t topic) {
        if (history_.header.has_lagging_reads && !linearizable_reads_) return;
        std::map<std::string, std::vector<const PollOp*>> by_node;
        for (const PollOp& poll : history_.polls) {
            if (poll.final_read && poll.reached_end && poll.topic == topic)
                by_node[poll.node].push_back(&poll);
        }
        for (const auto& [node, polls] : by_node) {
            const auto last = contents_of(*polls.back());
            for (std::size_t i = 0; i + 1 < polls.size(); ++i) note_stale(*polls[i], last);
        }
    }

    void note_stale(const PollOp& poll, const std::map<std::uint64_t, RecordId>& later) {
        const auto contents = contents_of(poll);
        for (const auto& [offset, id] : later) {
            const AppendOp* append = find_in(poll.topic, id);
            if (contents.contains(offset) || append == nullptr ||
                append->outcome != Outcome::kAcknowledged || append->done_ns >= poll.begin_ns)
                continue;
            note_record(AnomalyKind::kStaleRead, id,
                        fmt::format("{} offset {}: {} appeared only in a later read",
                                    place_name(poll.topic), offset, name_of(id)));
        }
    }

    void check_consumers() {
        const std::uint32_t consumers = history_.header.consumers;
        // Consumers c, c + consumers, ... are one after the other, each from the start.
        std::map<std::pair<std::uint32_t, std::uint32_t>, std::map<std::uint32_t, Consumer>> all;
        for (std::uint32_t consumer = 0; consumer < consumers; ++consumer) {
            for (std::uint32_t topic = 0; topic < logs_.size(); ++topic) all[{consumer, topic}];
        }
        for (const PollOp& poll : history_.polls) {
            if (poll.final_read || poll.group || consumers == 0) continue;
            all[{poll.consumer % consumers, poll.topic}][poll.consumer].polls.push_back(&poll);
        }
        for (const auto& [who, generations] : all) {
            std::uint64_t next = 0;
            for (const auto& [id, consumer] : generations) next = follow(id, who.second, consumer);
            check_seen(who.first, who.second, next);
        }
    }

    // Returns one past the last offset that it got.
    std::uint64_t follow(std::uint32_t id, std::uint32_t topic, const Consumer& consumer) {
        std::uint64_t next = 0;
        for (const PollOp* poll : consumer.polls) {
            const auto contents = contents_of(*poll);
            if (contents.empty() && poll->error.empty()) {
                std::uint64_t& last_ns = logs_[topic].empty_read_ns[next];
                last_ns = std::max(last_ns, poll->begin_ns);
            }
            bool went_back = false;
            for (const RecordRun& run : poll->runs) {
                went_back = went_back || run.offset < next;
                if (run.offset > next) check_skip(*poll, {next, run.offset}, contents);
                next = std::max(next, run.offset + run.count);
            }
            if (!contents.empty()) next = std::max(next, contents.rbegin()->first + 1);
            if (!went_back) continue;
            note(AnomalyKind::kNonmonotonicPoll, 1,
                 fmt::format("consumer {} went back in {} to offset {}", id, place_name(topic),
                             contents.begin()->first));
        }
        return next;
    }

    // Counts the records that were acknowledged before an empty read at or below their offset
    // began.
    void check_empty_reads(std::uint32_t topic) {
        const TopicLog& log = logs_[topic];
        if (log.empty_read_ns.empty()) return;
        auto read = log.empty_read_ns.begin();
        std::uint64_t read_ns = 0;
        for (const auto& [offset, id] : log.at) {
            for (; read != log.empty_read_ns.end() && read->first <= offset; ++read) {
                read_ns = std::max(read_ns, read->second);
            }
            if (!log.final_ids.contains(id) || log.place.at(id) != offset) continue;
            const AppendOp& append = *find(id);
            if (append.outcome != Outcome::kAcknowledged || append.done_ns >= read_ns) continue;
            ++verdict_.read_stale;
            if (!linearizable_reads_) continue;
            note_record(AnomalyKind::kStaleRead, id,
                        fmt::format("{} offset {}: a read was empty after {} was acknowledged",
                                    place_name(topic), offset, name_of(id)));
        }
    }

    struct Gap {
        std::uint64_t begin;
        std::uint64_t end;
    };

    void check_skip(const PollOp& poll, Gap gap, const std::map<std::uint64_t, RecordId>& got) {
        const std::uint32_t topic = poll.topic;
        const auto& log = logs_[topic].at;
        for (auto at = log.lower_bound(gap.begin); at != log.end() && at->first < gap.end; ++at) {
            if (got.contains(at->first) || may_be_expired(topic, at->second, poll.end_ns)) continue;
            note_record(AnomalyKind::kPollSkip, at->second,
                        fmt::format("consumer {} skipped {} at offset {} of {}", poll.consumer,
                                    name_of(at->second), at->first, place_name(topic)));
        }
    }

    void check_seen(std::uint32_t consumer, std::uint32_t topic, std::uint64_t next) {
        const TopicLog& log = logs_[topic];
        if (!log.read_to_end || !history_.complete) return;
        for (auto at = log.at.lower_bound(next); at != log.at.end(); ++at) {
            const AppendOp* append = find_in(topic, at->second);
            if (append == nullptr || append->outcome != Outcome::kAcknowledged) continue;
            if (!log.final_ids.contains(at->second)) continue;  // Lost, for everybody.
            note_record(AnomalyKind::kUnseen, at->second,
                        fmt::format("consumer {} never received {} at offset {} of {}", consumer,
                                    name_of(at->second), at->first, place_name(topic)));
        }
    }

    // Checks that each consumer group received every record of the final log, in order.
    void check_groups() {
        if (history_.header.has_share_groups()) return check_share_groups(history_, verdict_);
        const GroupDeliveries deliveries(history_);
        verdict_.groups = deliveries.figures();
        for (const auto& [poll, offset] : deliveries.rewinds()) {
            note(AnomalyKind::kNonmonotonicPoll, 1,
                 fmt::format(
                     "member {} of group {} went back in {} to offset {} without a rebalance",
                     poll->consumer, *poll->group, place_name(poll->topic), offset));
        }
        // An incomplete history may lack the very poll that returned a record.
        if (!history_.complete || history_.header.groups == 0) return;
        for (std::uint32_t topic = 0; topic < logs_.size(); ++topic) {
            std::vector<std::uint64_t> offsets;
            for (const auto& [offset, id] : logs_[topic].at) {
                if (logs_[topic].final_ids.contains(id) || logs_[topic].read_ids.contains(id))
                    offsets.push_back(offset);
            }
            for (std::uint32_t group = 0; group < history_.header.groups; ++group) {
                note_missed(group, topic, deliveries.missed(group, topic, offsets));
            }
        }
    }

    // Counts the records of one partition that a consumer group missed.
    void note_missed(std::uint32_t group, std::uint32_t topic,
                     const GroupDeliveries::Missed& missed) {
        for (const std::uint64_t offset : missed.skipped) {
            const RecordId id = logs_[topic].at.at(offset);
            if (history_.header.retention_ns > 0 &&
                !retention_.was_passed_in_time(*find(id), offset, group))
                continue;
            note_record(AnomalyKind::kPollSkip, id,
                        fmt::format("group {} skipped {} at offset {} of {}", group, name_of(id),
                                    offset, place_name(topic)));
        }
        for (const std::uint64_t offset : missed.unseen) {
            const RecordId id = logs_[topic].at.at(offset);
            // A record with an unknown outcome may have been stored after the group had stopped.
            if (find(id)->outcome != Outcome::kAcknowledged) continue;
            if (!logs_[topic].final_ids.contains(id)) continue;  // It has expired.
            note_record(AnomalyKind::kUnseen, id,
                        fmt::format("group {} never received {} at offset {} of {}", group,
                                    name_of(id), offset, place_name(topic)));
        }
    }

    const History& history_;
    const bool linearizable_reads_;
    const RetentionEvidence retention_;
    std::vector<TopicLog> logs_;
    std::vector<std::uint64_t> sent_;  // By writer: one past its last record.
    std::unordered_map<RecordId, const AppendOp*> appends_;
    std::uint64_t lost_on_one_node_ = 0;  // The node that was read back never had these records.
    HistoryVerdict verdict_;
};

}  // namespace

HistoryVerdict judge_history(const History& history, bool linearizable_reads) {
    return HistoryJudge(history, linearizable_reads).run();
}

}  // namespace walrus::harness

#include "harness/resilience/history/operation_checker.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>

namespace walrus::harness {
namespace {

class TopicCheck {
public:
    TopicCheck(std::span<const Operation> operations, const InspectedTopic& topic) : topic_(topic) {
        for (const Operation& operation : operations) {
            if (operation.topic != topic.name) continue;
            is_created_ = is_created_ || operation.kind == kCreate;
            (operation.outcome == OperationOutcome::kRejected ? rejected_ : effective_)
                .push_back(&operation);
        }
    }

    TopicFindings run(bool has_disk_errors) && {
        if (is_created_) {
            check_responses();
            check_existence();
            if (!topic_.partitions.empty()) check_shape();
            check_records();
        }
        std::int32_t index = 0;
        for (const InspectedPartition& partition : topic_.partitions) {
            check_replicas(index, partition);
            check_directories(index++, partition, has_disk_errors);
        }
        return std::move(findings_);
    }

private:
    using enum OperationKind;
    using Operations = std::vector<const Operation*>;
    using Filter = std::function<bool(const Operation&)>;

    static bool is_accepted(const Operation& operation) {
        return operation.outcome == OperationOutcome::kAccepted;
    }
    static bool sets_retention(const Operation& operation) {
        return operation.kind == kCreate || operation.kind == kAlter;
    }
    // Returns true if `first` had certainly taken effect when `second` was sent.
    static bool precedes(const Operation& first, const Operation& second) {
        return is_accepted(first) && first.end_ns < second.begin_ns;
    }
    static bool purges(const Operation& purge, const Operation& write) {
        return purge.kind == kPurge && purge.partition == write.partition &&
               purge.offset > write.offset;
    }
    // Returns the first match, or null.
    static const Operation* find(const Operations& operations, const Filter& matches) {
        const auto found =
            std::ranges::find_if(operations, [&](const Operation* each) { return matches(*each); });
        return found == operations.end() ? nullptr : *found;
    }
    // Returns the request that set the retention which the leader reported for the write, or null.
    static const Operation* find_config_of(const Operations& operations, const Operation& write) {
        return find(operations, [&](const Operation& each) {
            return sets_retention(each) && each.retention_ms == write.retention_ms;
        });
    }
    static std::string label(const Operation& operation) {
        return fmt::format("operation {} ({})", operation.id, operation_name(operation.kind));
    }

    // Returns the matching requests that may have been the last one to take effect.
    Operations possibly_last(const Filter& matches) const {
        const Operation* latest = nullptr;
        for (const Operation* each : effective_) {
            if (!matches(*each) || !is_accepted(*each)) continue;
            if (latest == nullptr || each->begin_ns > latest->begin_ns) latest = each;
        }
        Operations last = effective_;
        std::erase_if(last, [&](const Operation* each) {
            return !matches(*each) || (latest != nullptr && precedes(*each, *latest));
        });
        return last;
    }

    // Reports `state` unless one of the `last` requests explains it.
    void require(const Operations& last, const std::string& state, const Filter& explains) {
        if (find(last, explains) != nullptr) return;
        note_wrong(last.empty() ? state + ", although every request for that was rejected"
                                : fmt::format("{} after {}", state, label(*last.back())));
    }

    void note_wrong(const std::string& what) {
        findings_.wrong.push_back(fmt::format("topic {} {}", topic_.name, what));
    }

    // Finds the responses that are wrong whatever the final state is.
    void check_responses() {
        const Operation* previous_create = nullptr;
        for (const Operation* each : effective_) {
            const Operation* config =
                each->kind == kWrite ? find_config_of(rejected_, *each) : nullptr;
            if (config != nullptr)
                note_wrong("reported the retention.ms of the rejected " + label(*config));
            if (!is_accepted(*each)) continue;
            if (each->has_invalid_config)
                note_wrong("accepted the invalid config of " + label(*each));
            if (each->kind != kCreate) continue;
            const auto may_separate = [&](const Operation& other) {
                return other.kind == kDelete &&
                       !(precedes(other, *each) && precedes(other, *previous_create)) &&
                       !(precedes(*each, other) && precedes(*previous_create, other));
            };
            if (previous_create != nullptr && find(effective_, may_separate) == nullptr) {
                note_wrong(fmt::format("was created by both {} and {}", label(*previous_create),
                                       label(*each)));
            }
            previous_create = each;
        }
    }

    void check_existence() {
        const bool exists = !topic_.partitions.empty();
        const Operations last = possibly_last(
            [](const Operation& each) { return each.kind == kCreate || each.kind == kDelete; });
        if (!exists && find(last, is_accepted) == nullptr) return;
        require(last, exists ? "exists" : "is missing",
                [&](const Operation& each) { return (each.kind == kCreate) == exists; });
    }

    // Checks the retention and the number of partitions of a topic that exists.
    void check_shape() {
        require(possibly_last(sets_retention),
                fmt::format("has retention.ms={}", topic_.retention_ms),
                [&](const Operation& each) { return each.retention_ms == topic_.retention_ms; });
        const Operations last = possibly_last(
            [](const Operation& each) { return each.kind == kCreate || each.kind == kGrow; });
        const auto count = std::ssize(topic_.partitions);
        require(last, fmt::format("has {} partitions", count),
                [&](const Operation& each) { return each.partitions == count; });
    }

    // Returns true if a request allows the deletion of the record.  A leader may lag behind the
    // controller, so every deletion and config counts that it had not provably left behind.
    bool may_be_deleted(const Operation& write) const {
        const Operation* config = find_config_of(effective_, write);
        const auto allows = [&](const Operation& each) {
            if (purges(each, write)) return !precedes(each, write);
            const bool deletes = each.kind == kDelete ||
                                 (sets_retention(each) && each.retention_ms < kLongRetentionMs);
            return deletes && (config == nullptr || !precedes(each, *config));
        };
        return find(effective_, allows) != nullptr;
    }

    // Checks that each stored record belongs there, and that no acknowledged record is missing.
    void check_records() {
        std::map<std::string, const Operation*> unseen;  // The writes by their values.
        for (const Operation* each : effective_) {
            if (each->kind == kWrite) unseen[std::to_string(each->id)] = each;
        }
        std::int32_t index = 0;
        for (const InspectedPartition& partition : topic_.partitions) {
            for (const auto& [offset, value] : partition.records) {
                const auto write = unseen.extract(value);
                check_stored_record(write ? write.mapped() : nullptr, index, offset);
            }
            ++index;
        }
        for (const auto& [value, write] : unseen) {
            if (!is_accepted(*write) || may_be_deleted(*write)) continue;
            findings_.lost.push_back(fmt::format("{} at offset {} of {}-{}", label(*write),
                                                 write->offset, topic_.name, write->partition));
        }
    }

    // `write` is null if the record was never sent, or is a duplicate.
    void check_stored_record(const Operation* write, std::int32_t index, std::int64_t offset) {
        if (write == nullptr || write->partition != index ||
            (is_accepted(*write) && write->offset != offset)) {
            return note_wrong(
                fmt::format("has a record at offset {} of partition {} that was not written there",
                            offset, index));
        }
        const Operation* deletion = find(effective_, [&](const Operation& each) {
            return is_accepted(each) && precedes(*write, each) &&
                   (each.kind == kDelete || purges(each, *write));
        });
        if (deletion == nullptr) return;
        note_wrong(fmt::format("still has offset {} of partition {} after {}", offset, index,
                               label(*deletion)));
    }

    // A reassignment to a broker that has left the cluster may wait forever, or be cancelled.
    void check_replicas(std::int32_t index, const InspectedPartition& partition) {
        const Operations last = possibly_last([&](const Operation& each) {
            return each.kind == kCreate || (each.kind == kReassign && each.partition == index);
        });
        const auto names_absent_broker = [&](const Operation& each) {
            return std::ranges::any_of(each.replicas, [&](std::int32_t broker) {
                return std::ranges::count(topic_.brokers, broker) == 0;
            });
        };
        if (find(last, names_absent_broker) != nullptr) return;
        if (partition.is_reassigning) {
            return findings_.unfinished.push_back(
                fmt::format("the reassignment of {}-{} did not finish", topic_.name, index));
        }
        if (find(last, is_accepted) == nullptr) return;
        require(last, fmt::format("has partition {} on brokers {}", index, partition.replicas),
                [&](const Operation& each) {
                    return each.replicas.empty() ||
                           std::ranges::is_permutation(each.replicas, partition.replicas);
                });
    }

    // A broker chooses the directory itself for a replica that it loses and gets again.
    void check_directories(std::int32_t index, const InspectedPartition& partition,
                           bool has_disk_errors) {
        if (partition.is_moving) {
            return findings_.unfinished.push_back(fmt::format(
                "the move of {}-{} to another log directory did not finish", topic_.name, index));
        }
        if (has_disk_errors) return;
        for (const auto& replica : partition.directories) {
            const auto drops_replica = [&](const Operation& each) {
                return each.kind == kReassign && each.partition == index &&
                       std::ranges::count(each.replicas, replica.first) == 0;
            };
            const Operations last = possibly_last([&](const Operation& each) {
                return each.kind == kCreate || (each.kind == kMove && each.partition == index &&
                                                each.broker == replica.first);
            });
            if (find(last, is_accepted) == nullptr || find(effective_, drops_replica) != nullptr)
                continue;
            require(last, fmt::format("has partition {} in {}", index, replica.second),
                    [&](const Operation& each) {
                        return each.kind == kCreate || each.directory == replica.second;
                    });
        }
    }

    const InspectedTopic& topic_;
    bool is_created_ = false;
    Operations effective_;  // The requests that were accepted or have an unknown outcome.
    Operations rejected_;
    TopicFindings findings_;
};

}  // namespace

bool causes_disk_errors(std::string_view fault) {
    return fault == "eio-on-sync" || fault == "corrupt" || fault == "bit-flip" ||
           fault == "disk-full";
}

TopicFindings check_topic(std::span<const Operation> operations, const InspectedTopic& topic,
                          bool has_disk_errors) {
    return TopicCheck(operations, topic).run(has_disk_errors);
}

std::string lack_of_operations(std::span<const Operation> operations) {
    constexpr int kEnoughOperations = 10;
    if (operations.empty()) return "the operator could not send any request";
    const auto accepted =
        std::ranges::count(operations, OperationOutcome::kAccepted, &Operation::outcome);
    const auto unknown =
        std::ranges::count(operations, OperationOutcome::kUnknown, &Operation::outcome);
    if (accepted >= kEnoughOperations || accepted > unknown) return "";
    const auto failed = std::find_if(
        operations.rbegin(), operations.rend(),
        [](const Operation& each) { return each.outcome != OperationOutcome::kAccepted; });
    return fmt::format(
        "the brokers accepted only {} of the operator's {} requests; the last error was {}",
        accepted, operations.size(), failed->error);
}

void check_operations(const History& history, HistoryVerdict& verdict) {
    const bool has_disk_errors =
        std::ranges::any_of(history.faults, causes_disk_errors, &FaultRecord::kind);
    for (const InspectedTopic& topic : history.inspected_topics) {
        const TopicFindings findings = check_topic(history.operations, topic, has_disk_errors);
        for (const std::string& what : findings.lost)
            verdict.note(AnomalyKind::kLostWrite, 1, what);
        for (const std::string& what : findings.wrong)
            verdict.note(AnomalyKind::kWrongTopicState, 1, what);
    }
}

std::string operations_text(const History& history) {
    if (history.operations.empty()) return "";
    std::map<OperationKind, std::uint64_t> accepted;
    std::map<OperationOutcome, std::uint64_t> outcomes;
    for (const Operation& operation : history.operations) {
        ++outcomes[operation.outcome];
        accepted[operation.kind] += operation.outcome == OperationOutcome::kAccepted ? 1 : 0;
    }
    std::vector<std::string> kinds;
    kinds.reserve(accepted.size());
    for (const auto& [kind, count] : accepted)
        kinds.push_back(fmt::format("{} {}", operation_name(kind), count));
    std::set<std::string_view> topics;
    for (const InspectedTopic& topic : history.inspected_topics) topics.insert(topic.name);
    return fmt::format(
        "  operations: {} accepted ({}), {} rejected, {} with unknown outcome; {} topics checked\n",
        outcomes[OperationOutcome::kAccepted], fmt::join(kinds, ", "),
        outcomes[OperationOutcome::kRejected], outcomes[OperationOutcome::kUnknown], topics.size());
}

}  // namespace walrus::harness

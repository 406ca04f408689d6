// What the audit() functions share.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "walrus/node/kafka/audit/request_audit.h"

namespace walrus::node::kafka {

// What a request has done to one object.
struct AuditedChange {
    std::string object = {};
    std::string old_value = {};
    std::string new_value = {};
    ErrorCode error = ErrorCode::kNone;
};
using AuditedChanges = std::vector<AuditedChange>;

// Records the changes in the audit log.  A long list is written in slices.
void record_changes(const Context& context, AuditClient client, wire::ApiKey key,
                    AuditedChanges changes);

// Makes `call` record the changes that `changes_of` derives from its response.
template <class Response>
void record_response(const Context& context, Call& call,
                     std::function<AuditedChanges(const Response&)> changes_of) {
    if (context.guard == nullptr) return;
    auto observer = std::make_shared<ResponseObserverOf<Response>>();
    observer->observe = [context, client = call.asker.audit_client(),
                         changes_of = std::move(changes_of)](const Response& response) {
        if (!context.alive.expired())
            record_changes(context, client, Response::kKey, changes_of(response));
    };
    call.observer = std::move(observer);
}

// Appends `name=value` to a list that is separated by spaces.
void add_audit_value(std::string& list, std::string_view name, std::string_view value);

// The old and new values of the partitions of a request, by topic and index.
using PartitionValues = std::map<std::string, std::map<std::int32_t, AuditedChange>>;

// Returns one change for each topic of a response and each result of its partitions.  The values
// are listed as `INDEX=VALUE`.  A partition that is not in `values` has the new value `otherwise`.
template <class Topic>
AuditedChanges partition_changes(const std::string& object_prefix, const std::vector<Topic>& topics,
                                 const PartitionValues& values, std::string_view otherwise = "?") {
    AuditedChanges changes;
    for (const Topic& topic : topics) {
        std::map<ErrorCode, AuditedChange> by_result;
        const auto noted = values.find(topic.name);
        for (const auto& partition : topic.partitions) {
            AuditedChange& change = by_result[partition.error];
            const std::string index = std::to_string(partition.index);
            if (noted == values.end() || !noted->second.contains(partition.index)) {
                add_audit_value(change.new_value, index, otherwise);
                continue;
            }
            const AuditedChange& value = noted->second.at(partition.index);
            if (!value.old_value.empty()) add_audit_value(change.old_value, index, value.old_value);
            add_audit_value(change.new_value, index, value.new_value);
        }
        for (auto& [error, change] : by_result) {
            change.object = object_prefix + resource_text(Resource::kTopic, topic.name);
            change.error = error;
            changes.push_back(std::move(change));
        }
    }
    return changes;
}

// Returns `changes`, unless the whole request about `object` has failed with `error`.
AuditedChanges unless_failed(ErrorCode error, std::string object, AuditedChanges changes);

}  // namespace walrus::node::kafka

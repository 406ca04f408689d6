#include "walrus/node/remote/bucket_operations.h"

#include <fmt/format.h>

#include <algorithm>

#include "walrus/broker/remote/remote_storage.h"
#include "walrus/broker/remote/topic_restorer.h"
#include "walrus/node/admin/admin_json.h"
#include "walrus/node/admin/http_errors.h"
#include "walrus/node/remote/checkpoint_listing.h"
#include "walrus/node/remote/checkpoint_verification.h"

namespace walrus::node {
namespace {

// The first two leave download threads for consumers.
constexpr std::ptrdiff_t kMaxRunningListings = 4;
constexpr std::ptrdiff_t kMaxRunningVerifications = 2;
constexpr std::ptrdiff_t kMaxRunningRestores = 8;
constexpr std::ptrdiff_t kMaxOperationsOfKind = 16;  // It includes the finished ones.
constexpr std::uint64_t kOperationExpiryMs = 60'000;
constexpr std::uint64_t kOperationPollMs = 250;
constexpr std::string_view kConfigParameter = "config.";

std::string operation_document(const std::string& id, const BucketOperation& operation) {
    const auto& result = operation.result();
    if (!result)
        return json_document({{"operation", id},
                              {"state", "running"},
                              {"done", operation.progress.done},
                              {"total", operation.progress.total}});
    if (!*result)
        return json_document({{"operation", id},
                              {"state", "failed"},
                              {"error", result->error().message},
                              {"error_status", status_of(result->error().code)}});
    // The result can be large, so the loop does not parse it.
    return fmt::format("{{\"operation\": \"{}\", \"state\": \"done\", \"result\": {}}}\n", id,
                       **result);
}

// The parameters of all operations.  Only a restore uses all fields of `restore`.
struct BucketParameters {
    broker::TopicRestoreRequest restore = {};
    bool is_presence_only = false;
};

Status read_parameter(const std::string& verb, const std::string& name, const std::string& value,
                      BucketParameters& out) {
    const auto read_flag = [&](bool& flag) -> Status {
        flag = value == "true";
        if (flag || value == "false") return {};
        return Error{Errc::kInvalidArgument,
                     fmt::format("query parameter {} must be true or false", name)};
    };
    const bool restores = verb == "restore";
    if (restores && name == "with_groups") return read_flag(out.restore.with_groups);
    if (verb == "checkpoint-verify" && name == "presence_only")
        return read_flag(out.is_presence_only);
    if (name == "checkpoint" && verb != "checkpoints") {
        const auto parsed = broker::parse_remote_name(value);
        if (parsed && broker::remote_name(parsed->id) == value)
            out.restore.checkpoint = parsed->id;
        else if (value != "latest")
            return Error{Errc::kInvalidArgument,
                         fmt::format("'{}' is not the name of a checkpoint, such as "
                                     "00001-000000000000045; see `walrus-cli checkpoints list`",
                                     value)};
    } else if (restores && name.starts_with(kConfigParameter)) {
        out.restore.configs.push_back({name.substr(kConfigParameter.size()), value});
    } else if (restores && name == "as" && !value.empty()) {
        out.restore.new_name = value;
    } else if (verb == "checkpoints" && name == "topic" && !value.empty()) {
        out.restore.topic = value;
    } else {
        return Error{Errc::kInvalidArgument,
                     fmt::format("query parameter '{}' is unknown or empty", name)};
    }
    return {};
}

Result<std::string> restored_topic_document(const Result<broker::RestoredTopic>& topic) {
    if (!topic)
        return topic.error().code == Errc::kIo ? store_unavailable(topic.error()) : topic.error();
    return json_document({{"topic", topic->name},
                          {"checkpoint", broker::remote_name(topic->checkpoint)},
                          {"checkpoint_time_ms", topic->checkpoint_ms},
                          {"partitions", topic->partitions},
                          {"offsets", topic->offsets},
                          {"size_bytes", topic->size_bytes},
                          {"groups", topic->groups},
                          {"warnings", topic->warnings}});
}

Result<std::string> versioning_document(objectstore::ObjectStore& store) {
    const Result<std::string> warning = store.check_versioning();
    if (!warning) return store_unavailable(warning.error());
    return json_document({{"warning", *warning}});
}

}  // namespace

BucketOperations::BucketOperations(broker::RemoteStorage& storage)
    : storage_(storage),
      jobs_(storage.core().loop, storage.core().options.remote->options().run_download) {}

bool BucketOperations::handles(const OperationRequest& request) {
    if (!request.topic.empty()) return request.verb == "restore";
    return request.node.empty() && (request.verb.starts_with("checkpoint") ||
                                    request.verb == "operation" || request.verb == "versioning");
}

void BucketOperations::close() {
    *is_open_ = false;
    jobs_.stop();
    for (const Entry& entry : entries_)
        entry.operation->finish(Error{Errc::kClosed, "the broker is shutting down"});
}

void BucketOperations::operate(const OperationRequest& request, JsonCallback done) {
    if (!*is_open_ || storage_.core().is_closed)
        return done(Error{Errc::kClosed, "the broker is shutting down"});
    if (request.verb != "operation") {
        const Result<Entry*> entry = start(request);
        return entry ? poll(**entry, std::move(done)) : done(entry.error());
    }
    const std::string& id = request.parameters.at("operation");
    if (Entry* const entry = find(id)) return poll(*entry, std::move(done));
    done(Error{Errc::kNotFound,
               fmt::format("this broker has no operation '{}': it has expired, another broker runs "
                           "it, or the broker was restarted",
                           id)});
}

Result<BucketOperations::Entry*> BucketOperations::start(const OperationRequest& request) {
    BucketParameters parameters;
    parameters.restore.topic = parameters.restore.new_name = request.topic;
    for (const auto& [name, value] : request.parameters)
        WALRUS_RETURN_IF_ERROR(read_parameter(request.verb, name, value, parameters));
    const Kind kind = request.verb == "restore"             ? Kind::kRestore
                      : request.verb == "checkpoint-verify" ? Kind::kVerification
                                                            : Kind::kListing;
    Result<Entry*> entry = add(kind);
    if (!entry) return entry;
    const BucketOperationPtr& operation = (*entry)->operation;
    broker::MainCore& core = storage_.core();
    const CheckpointSource source{
        core.options.remote->store(),
        broker::bucket_claim(core.state()).value_or(broker::BucketClaim()).generation,
        core.state().note(cluster::kCleanupFenceNote).text};
    const std::optional<broker::CheckpointId> checkpoint = parameters.restore.checkpoint;
    if (kind == Kind::kRestore)
        storage_.restore_topic(parameters.restore,
                               [operation](const Result<broker::RestoredTopic>& topic) {
                                   operation->finish(restored_topic_document(topic));
                               });
    else if (kind == Kind::kVerification)
        verify_checkpoint(operation, core, source, checkpoint, parameters.is_presence_only);
    else if (request.verb == "checkpoints")
        describe_checkpoints(operation, source, parameters.restore.topic);
    else if (request.verb == "checkpoint")
        operation->finish_with([=] { return describe_checkpoint(source, checkpoint); });
    else
        operation->finish_with([source] { return versioning_document(source.store); });
    return entry;
}

Result<BucketOperations::Entry*> BucketOperations::add(Kind kind) {
    const auto is_finished = [&](const Entry& entry) {
        return entry.kind == kind && entry.operation->result().has_value();
    };
    const std::ptrdiff_t count = std::ranges::count(entries_, kind, &Entry::kind);
    const auto [limit, noun] = kind == Kind::kListing ? std::pair(kMaxRunningListings, "listings")
                               : kind == Kind::kRestore
                                   ? std::pair(kMaxRunningRestores, "topic restores")
                                   : std::pair(kMaxRunningVerifications, "verifications");
    if (count - std::ranges::count_if(entries_, is_finished) >= limit)
        return Error{Errc::kBusy,
                     fmt::format("this broker is already running {} {}, which is the limit; ask "
                                 "another broker, or wait (an abandoned one ends after {} s)",
                                 limit, noun, kOperationExpiryMs / 1000)};
    if (count >= kMaxOperationsOfKind) entries_.erase(std::ranges::find_if(entries_, is_finished));
    Entry& entry = entries_.emplace_back(Entry{
        fmt::format("{:x}-{}", storage_.core().member->self().boot, ++last_operation_), kind, {}});
    // An entry is erased only after its operation has finished.
    entry.operation = std::make_shared<BucketOperation>(jobs_, [&entry] {
        for (const auto& [number, respond] : std::exchange(entry.polls, {}))
            respond(operation_document(entry.id, *entry.operation));
    });
    expire_later(entry.id, kOperationExpiryMs);
    return &entry;
}

BucketOperations::Entry* BucketOperations::find(std::string_view id) {
    const auto found = std::ranges::find(entries_, id, &Entry::id);
    return found == entries_.end() ? nullptr : &*found;
}

void BucketOperations::poll(Entry& entry, JsonCallback done) {
    entry.polled_ms = storage_.core().loop.now_ms();
    if (entry.operation->result()) return done(operation_document(entry.id, *entry.operation));
    entry.polls.emplace(++last_poll_, std::move(done));
    const auto respond = [this, is_open = is_open_, id = entry.id, number = last_poll_] {
        Entry* const polled = *is_open ? find(id) : nullptr;
        if (polled == nullptr) return;
        if (const auto waiting = polled->polls.extract(number))
            waiting.mapped()(operation_document(id, *polled->operation));
    };
    storage_.core().later(respond, kOperationPollMs);
}

void BucketOperations::expire_later(const std::string& id, std::uint64_t delay_ms) {
    const auto expire = [this, is_open = is_open_, id] {
        const Entry* const entry = *is_open ? find(id) : nullptr;
        if (entry == nullptr) return;
        const std::uint64_t idle_ms = storage_.core().loop.now_ms() - entry->polled_ms;
        if (idle_ms < kOperationExpiryMs) return expire_later(id, kOperationExpiryMs - idle_ms);
        entry->operation->finish(Error{Errc::kTimeout, "no client has polled the operation"});
        entries_.remove_if([&](const Entry& each) { return each.id == id; });
    };
    storage_.core().later(expire, delay_ms);
}

}  // namespace walrus::node

#include "walrus/client/cli/cluster/object_store.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <array>

#include "walrus/base/clock.h"
#include "walrus/base/printable.h"
#include "walrus/client/cli/checkpoints/polled_operation.h"

namespace walrus::client {
namespace {

constexpr const char* kObjectStorePath = "/v1/object-store";

Result<Json> object_store_response(const Result<HttpAnswer>& response) {
    if (!response) return response.error();
    Json json = Json::parse(response->body, nullptr, false);
    if (response->status != 200 || !json.is_object()) return response_error(*response);
    return json;
}

std::string last_checkpoint_text(const Json& status) {
    const Json last = status.value("last_checkpoint", Json());
    if (!last.is_object())
        return status.value("checkpoint_interval_ms", 0.0) == 0 ? "none are taken" : "none yet";
    const auto time_ms = last.value("time_ms", std::uint64_t{0});
    return fmt::format("{}, {} s old", field_text(last, "name"),
                       (std::max(system_clock().wall_ms(), time_ms) - time_ms) / 1000);
}

void print_maintenance(const Json& status) {
    const auto last_pass = [&](const char* field) {
        const auto time_ms = status.value(field, std::uint64_t{0});
        return time_ms == 0 ? "none yet" : age_text(time_ms) + " ago";
    };
    if (status.value("pinning", false))
        print_line("pinned records:    deleted records are kept until the running checkpoint ends");
    if (status.value("damaged_extents", 0) > 0)
        print_line(
            "damage:            {} ranges of offsets are missing or corrupt; run `walrus-cli "
            "checkpoints verify`",
            field_text(status, "damaged_extents"));
    if (status.contains("last_scrub_ms") && !status.value("read_only", false)) {
        print_line("last scrub:        {}", last_pass("last_scrub_ms"));
        print_line("last erasure pass: {}", last_pass("last_erasure_ms"));
    }
    for (const Json& topic : status.value("restoring_topics", Json::array()))
        print_line("restoring topic:   {}", topic.get<std::string>());
    if (status.value("returning_partitions", 0) > 0)
        print_line("copying to disks:  {} of {} partitions that this broker leads",
                   mebibytes_text(status, "returning_bytes"),
                   field_text(status, "returning_partitions"));
}

ExitCode show_object_store(const Context& context) {
    const Result<Json> status = object_store_response(context.get(kObjectStorePath));
    if (!status) return context.fail(status.error());
    const Json failures = status->value("failures", Json::object());
    const std::string progress = status->value("checkpoint_progress", "");
    const std::string partial = partial_checkpoint_text(status->value("last_checkpoint", Json()));
    const bool is_whole = partial.empty() && status->value("damaged_extents", 0) == 0;
    const ExitCode code = is_whole && failures.empty() && !progress.starts_with("failed")
                              ? ExitCode::kOk
                              : ExitCode::kFailure;
    if (context.json()) {
        print_json(context, *status);
        return context.finish(code);
    }
    print_line("location:          {}{}", field_text(*status, "url"),
               status->value("read_only", false) ? " (read-only)" : "");
    print_line("generation:        {}", field_text(*status, "generation"));
    if (status->value("earlier_checkpoints", 0) > 0)
        print_line(
            "earlier ones:      {} checkpoints are kept until you run this with --release-earlier",
            field_text(*status, "earlier_checkpoints"));
    print_line("objects:           {} with {}, of which {} are no longer in use",
               field_text(*status, "objects"), mebibytes_text(*status, "size_bytes"),
               field_text(*status, "released_objects"));
    print_line("last checkpoint:   {}", last_checkpoint_text(*status));
    if (!partial.empty()) print_line("                   {}", partial);
    if (!progress.empty()) print_line("next checkpoint:   {}", progress);
    print_maintenance(*status);
    print_line("this broker's lag: {} of sealed segments, {} partitions in the upload queue",
               mebibytes_text(*status, "upload_lag_bytes"),
               field_text(*status, "waiting_partitions"));
    for (const auto& [activity, message] : failures.items())
        print_line("the {} has failed: {}", activity, field_text(failures, activity.c_str()));
    return context.finish(code);
}

struct StoreOperation {
    const char* name;  // It is the name of the flag and of the endpoint.
    const char* help;
    const char* question;
    const char* next_step;
};

constexpr auto kStoreOperations = std::to_array<StoreOperation>({
    {"reinitialize", "Start again in an empty location, after the bucket was lost for good",
     "Give up the old bucket, and upload all local records again?",
     "run `walrus-cli cluster checkpoint` next"},
    {"take-back", "Own the bucket again, after a restore or a clone has fenced this cluster",
     "Stop the other cluster from using the bucket?", "run `walrus-cli cluster checkpoint` next"},
    {"release-earlier", "Delete the checkpoints from before the last restore or recovery",
     "Delete the checkpoints of earlier generations, and all records that only they have?",
     "the cleanup will delete their unused objects"},
});

ExitCode change_object_store(const Context& context, const StoreOperation& operation) {
    if (!context.confirmed(operation.question)) return ExitCode::kUsage;
    const Result<Json> response =
        object_store_response(context.post(fmt::format("{}/{}", kObjectStorePath, operation.name)));
    if (!response) return context.fail(response.error());
    if (context.json())
        print_json(context, *response);
    else
        print_line("{}; {}", field_text(*response, "message"), operation.next_step);
    return context.finish();
}

// Waits for a checkpoint that begins after `index`, for as long as the cluster makes progress.
Result<Json> await_checkpoint(const Context& context, std::uint64_t index) {
    constexpr int kCheckpointPollMs = 100;
    constexpr std::uint64_t kShortestWaitMs = 30'000;  // The upload of one object can take long.
    std::uint64_t progress_ns = system_clock().monotonic_ns();
    std::uint64_t previous_bytes = 0;
    for (; !interrupted(); ::poll(nullptr, 0, kCheckpointPollMs)) {
        Result<Json> status = object_store_response(context.get(kObjectStorePath));
        if (!status) return status;
        const Json last = status->value("last_checkpoint", Json());
        if (last.is_object() && last.value("index", std::uint64_t{0}) > index) return last;
        const std::string progress = status->value("checkpoint_progress", "");
        if (context.progress)
            fmt::print(stderr, "\r{} in the object store; {}\x1b[K",
                       mebibytes_text(*status, "size_bytes"), printable(progress.substr(0, 60)));
        const auto bytes = status->value("size_bytes", std::uint64_t{0});
        if (std::exchange(previous_bytes, bytes) < bytes)
            progress_ns = system_clock().monotonic_ns();
        const std::uint64_t wait_ms = std::max<std::uint64_t>(
            context.timeout_ms, progress.starts_with("failed") ? 0 : kShortestWaitMs);
        if (system_clock().monotonic_ns() >= progress_ns + wait_ms * 1'000'000)
            return Error{Errc::kIo,
                         fmt::format("the checkpoint makes no progress ({}); the cluster keeps "
                                     "trying, and `walrus-cli doctor` tests a broker's access to "
                                     "the object store",
                                     progress.empty() ? "it has not begun" : progress)};
    }
    return Error{Errc::kClosed, "interrupted"};
}

ExitCode take_checkpoint(const Context& context) {
    const Result<Json> requested =
        object_store_response(context.post(std::string(kObjectStorePath) + "/checkpoint"));
    if (!requested) return context.fail(requested.error());
    catch_interrupts();
    const Result<Json> checkpoint =
        await_checkpoint(context, requested->value("index", std::uint64_t{0}));
    if (context.progress) fmt::print(stderr, "\r\x1b[K");
    if (interrupted()) return ExitCode::kInterrupted;
    if (!checkpoint) return context.fail(checkpoint.error());
    const std::string partial = partial_checkpoint_text(*checkpoint);
    if (context.json())
        print_json(context, *checkpoint);
    else if (!partial.empty())
        print_escaped_line(partial);
    else
        print_line("checkpoint {} is complete", field_text(*checkpoint, "name"));
    return context.finish(partial.empty() ? ExitCode::kOk : ExitCode::kFailure);
}

}  // namespace

std::string partial_checkpoint_text(const Json& checkpoint) {
    if (!checkpoint.is_object() || checkpoint.value("incomplete_partitions", 0) == 0) return "";
    return fmt::format("checkpoint {} is partial, because {} partitions are incomplete: {}",
                       field_text(checkpoint, "name"),
                       field_text(checkpoint, "incomplete_partitions"),
                       field_text(checkpoint, "incomplete_description"));
}

void add_cluster_object_store(CLI::App& cluster, Context& context) {
    CLI::App* show = cluster.add_subcommand(
        "object-store", "Show the object store, its last checkpoint, and this broker's uploads");
    std::vector<CLI::Option*> flags;
    for (const StoreOperation& operation : kStoreOperations) {
        CLI::Option* const flag =
            show->add_flag(fmt::format("--{}", operation.name))->description(operation.help);
        for (CLI::Option* const other : flags) flag->excludes(other);
        flags.push_back(flag);
    }
    show->footer(
        "\nExamples:\n"
        "  walrus-cli cluster object-store\n"
        "  walrus-cli -o json cluster object-store\n"
        "  walrus-cli --yes cluster object-store --reinitialize\n\n"
        "Exit codes: 0 nothing has failed, 1 something has failed or the last checkpoint is "
        "partial,\n"
        "2 the request is impossible, 3 there is no object store, 4 the broker is unreachable.");
    show->callback([&context, flags] {
        context.work = [&context] { return show_object_store(context); };
        for (std::size_t i = 0; i < flags.size(); ++i)
            if (flags[i]->count() > 0)
                context.work = [&context, i] {
                    return change_object_store(context, kStoreOperations.at(i));
                };
    });
    CLI::App* take = cluster.add_subcommand(
        "checkpoint", "Write a checkpoint to the object store now, and wait until it is complete");
    take->footer(
        "\nExamples:\n"
        "  walrus-cli cluster checkpoint\n"
        "  walrus-cli --timeout 10m -o json cluster checkpoint\n\n"
        "The checkpoint has everything that was acknowledged before this command. The command\n"
        "waits while records are uploaded. It gives up after --timeout without progress, but not\n"
        "before 30 seconds unless the checkpoint has failed.\n\n"
        "Exit codes: 0 the checkpoint is complete, 1 it is partial or makes no progress, 2 the\n"
        "cluster takes no checkpoints, 3 there is no object store, 4 the broker is unreachable.");
    take->callback([&context] { context.work = [&context] { return take_checkpoint(context); }; });
}

}  // namespace walrus::client

#include "walrus/client/cli/cluster/recover.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <memory>
#include <set>

#include "walrus/base/log.h"
#include "walrus/base/text.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/start_position.h"
#include "walrus/env/posix_env.h"
#include "walrus/recovery/recovery.h"

namespace walrus::client {
namespace {

struct RecoverArguments {
    std::vector<std::string> data_dirs;
    std::vector<std::string> extra_data_dirs;
    std::vector<std::uint64_t> node_ids;
    std::vector<std::string> inventories;
    std::string export_file;
    bool is_dry_run = false;
    recovery::BucketAccess bucket;
};

std::string broker_directory(const std::string& data_dir, std::uint64_t id) {
    return fmt::format("{}/node_{}/cluster", data_dir, id);
}

// Returns the ids of the selected brokers in one data directory.
Result<std::vector<std::uint64_t>> brokers_in(const std::string& data_dir,
                                              const std::vector<std::uint64_t>& selected) {
    constexpr std::string_view kBrokerPrefix = "node_";
    const auto names = env::posix_env().list(data_dir);
    if (!names) return Error{Errc::kInvalidArgument, "--data-dir: " + names.error().message};
    std::vector<std::uint64_t> ids;
    for (const std::string& name : *names) {
        if (!name.starts_with(kBrokerPrefix)) continue;
        const auto id = parse_number<std::uint64_t>(name.substr(kBrokerPrefix.size()));
        if (id && (selected.empty() || std::ranges::count(selected, *id) > 0)) ids.push_back(*id);
    }
    if (ids.empty())
        return Error{Errc::kInvalidArgument,
                     fmt::format("{} has no directory node_ID of a surviving broker; pass the "
                                 "broker's data_dir setting",
                                 data_dir)};
    if (ids.size() > 1 && selected.empty())
        return Error{Errc::kInvalidArgument,
                     fmt::format("{} holds brokers {}; name each survivor with --node-id", data_dir,
                                 fmt::join(ids, ", "))};
    return ids;
}

// The broker could not write to files that root has created.
Status check_not_foreign_root(const std::string& directory) {
    struct stat facts {};
    if (::geteuid() != 0 || ::stat(directory.c_str(), &facts) != 0 || facts.st_uid == 0) return {};
    return Error{
        Errc::kInvalidArgument,
        fmt::format(
            "{0} belongs to user id {1}; run the command as that user, such as with sudo -u '#{1}'",
            directory, facts.st_uid)};
}

Result<std::vector<recovery::BrokerDirectories>> find_survivors(const RecoverArguments& arguments) {
    std::vector<recovery::BrokerDirectories> brokers;
    std::set<std::uint64_t> found;
    for (const std::string& data_dir : arguments.data_dirs) {
        const auto ids = brokers_in(data_dir, arguments.node_ids);
        if (!ids) return ids.error();
        for (const std::uint64_t id : *ids) {
            if (!found.insert(id).second)
                return Error{Errc::kInvalidArgument,
                             fmt::format("broker {} is in more than one --data-dir; pass its "
                                         "further disks as --extra-data-dir",
                                         id)};
            recovery::BrokerDirectories& broker = brokers.emplace_back();
            broker.main = broker_directory(data_dir, id);
            WALRUS_RETURN_IF_ERROR(check_not_foreign_root(broker.main));
            for (const std::string& extra : arguments.extra_data_dirs)
                if (env::posix_env().list(broker_directory(extra, id)))
                    broker.extra.push_back(broker_directory(extra, id));
        }
    }
    for (const std::uint64_t id : arguments.node_ids)
        if (!found.contains(id))
            return Error{Errc::kInvalidArgument,
                         fmt::format("no --data-dir holds broker {}; add its directory", id)};
    return brokers;
}

Json ranges_json(const std::vector<recovery::LostRange>& ranges) {
    Json losses = Json::array();
    for (const recovery::LostRange& range : ranges)
        losses.push_back({{"topic", range.topic},
                          {"partition", range.partition},
                          {"start_offset", range.begin},
                          {"end_offset", range.end},
                          {"certain", range.is_certain}});
    return losses;
}

Json recovery_json(const recovery::Report& report) {
    return {{"survivors", report.survivors},
            {"lost_brokers", report.lost_brokers},
            {"partitions", report.partitions},
            {"kept_bytes", report.kept_bytes},
            {"losses", ranges_json(report.losses)},
            {"in_object_store", ranges_json(report.in_object_store)},
            {"damaged_in_object_store", ranges_json(report.damaged)},
            {"unverified_in_object_store", ranges_json(report.unverified)},
            {"object_store_error", report.object_store_error},
            {"has_losses_in_checkpoints", report.has_losses_in_checkpoints},
            {"offsets_checkpoint_ms",
             report.offsets_checkpoint_ms == 0 ? Json() : Json(report.offsets_checkpoint_ms)},
            {"lowered_min_insync_partitions", report.lowered_min_in_sync},
            {"cleared_assignments", report.cleared_assignments},
            {"aborted_transactions",
             report.has_uncounted_transactions ? Json() : Json(report.aborted_transactions)}};
}

void print_recovery_ranges(const Context& context, const recovery::Report& report) {
    if (report.losses.empty() && report.in_object_store.empty() && report.damaged.empty() &&
        report.unverified.empty())
        return;
    Table table({"TOPIC", "PARTITION>", "FIRST OFFSET>", "LAST OFFSET>", "RECORDS"});
    const auto add = [&](const recovery::LostRange& range, const char* outcome) {
        table.add({range.topic, std::to_string(range.partition), std::to_string(range.begin),
                   std::to_string(range.end - 1), outcome});
    };
    for (const auto& range : report.in_object_store) add(range, "kept: only in the object store");
    for (const auto& range : report.unverified) add(range, "unknown: cannot read the object store");
    for (const auto& range : report.damaged) add(range, "lost: object is missing or corrupt");
    for (const auto& range : report.losses)
        add(range,
            range.is_certain ? "lost: no surviving replica" : "may be lost, if any were written");
    table.print(context);
    if (report.offsets_checkpoint_ms != 0)
        print_line(
            "The topic @coordinator has the committed offsets and the transactions. If a consumer "
            "group's log has no surviving replica, the group gets its offsets from the checkpoint "
            "of {} or a later one, and its consumers repeat the records since then. Start the "
            "brokers with their object_store.",
            format_time(static_cast<std::int64_t>(report.offsets_checkpoint_ms)));
    else if (std::ranges::contains(report.losses, "@coordinator", &recovery::LostRange::topic))
        print_line(
            "The topic @coordinator has the committed offsets and the transactions. A group loses "
            "all its offsets if its log has no surviving replica, so compare `walrus-cli groups "
            "list` with your groups, and reset the missing ones before their consumers start.");
    if (!report.unverified.empty())
        print_line(
            "Cannot read the object store: {}. To verify those records, repeat the command with "
            "the broker's AWS_* variables and its --object-store options.",
            report.object_store_error);
    if (!report.damaged.empty())
        print_line(
            "If the survivors were down before the other brokers, the records of missing objects "
            "may have moved to objects that only the latest checkpoint knows. To read them, run "
            "`walrus-cli topics restore TOPIC --as NEW --checkpoint ID` after the recovery.");
    if (report.has_losses_in_checkpoints)
        print_line(
            "The latest checkpoint has some of the lost records, which followed an open "
            "transaction. To read them, run `walrus-cli topics restore TOPIC --as NEW "
            "--checkpoint ID` after the recovery.");
    print_line("");
}

void print_recovery_report(const Context& context, const recovery::Report& report) {
    print_recovery_ranges(context, report);
    print_line("surviving brokers:     {}", fmt::join(report.survivors, ", "));
    print_line("brokers to remove:     {}", fmt::join(report.lost_brokers, ", "));
    print_line("partitions:            {}, with {} bytes of records kept", report.partitions,
               report.kept_bytes);
    print_line("transactions to abort: {}", report.has_uncounted_transactions
                                                ? "all that are open"
                                                : std::to_string(report.aborted_transactions));
    if (report.lowered_min_in_sync > 0)
        print_line(
            "min.insync.replicas:   {} for {} partitions until enough brokers have joined; a "
            "configured value still applies",
            report.survivors.size(), report.lowered_min_in_sync);
    if (report.cleared_assignments > 0)
        print_line("assignments to clear:  {} (they name a removed broker)",
                   report.cleared_assignments);
    print_line("");
    print_line(
        "Records, topics, committed offsets and ACL changes that reached no survivor are lost "
        "too.");
    print_line(
        "A checkpoint in the object store can have more. Check that with a read-only restore "
        "before you release the earlier generation.");
    if (!report.losses.empty())
        print_line(
            "A committed transaction whose marker was in a lost range can disappear for "
            "read_committed consumers, including its records outside these ranges.");
    print_line(
        "If another broker's disk has survived, include it now (see --help). It cannot be added "
        "later.");
    std::cout.flush();
}

ExitCode export_survivors(const Context& context,
                          const std::vector<recovery::BrokerDirectories>& brokers,
                          const std::string& path) {
    ::umask(S_IRWXG | S_IRWXO);  // The metadata contains SCRAM credentials.
    const Status written = recovery::export_inventories(env::posix_env(), brokers, path);
    if (!written) return context.fail(written.error());
    if (context.json())
        print_json(context, Json{{"inventory", path}});
    else
        print_line("wrote {}; pass it as --inventory on the host of every survivor", path);
    return context.finish();
}

ExitCode run_recovery(const Context& context, const RecoverArguments& arguments) {
    set_log_sink(stderr_log_sink(LogLevel::kWarn));
    const auto brokers = find_survivors(arguments);
    if (!brokers) return context.fail(brokers.error());
    context.note("reading the metadata and the replicas, which takes as long as a broker's start");
    if (!arguments.export_file.empty())
        return export_survivors(context, *brokers, arguments.export_file);

    Json json = {{"changed", false}};
    const auto confirm = [&](const recovery::Report& report) {
        context.json() ? json.update(recovery_json(report))
                       : print_recovery_report(context, report);
        return !arguments.is_dry_run &&
               context.confirmed(fmt::format(
                   "Permanently remove brokers {} and give up all data that only they have?",
                   fmt::join(report.lost_brokers, ", ")));
    };
    recovery::Request request{*brokers, arguments.inventories, confirm};
    request.bucket.emplace(arguments.bucket).environment = context.aws_variables;
    const auto outcome = recovery::recover(env::posix_env(), request);
    if (!outcome) return context.fail(outcome.error());
    json["changed"] = *outcome == recovery::Outcome::kRecovered;
    const bool is_declined = *outcome == recovery::Outcome::kDeclined;
    if (context.json())
        print_json(context, json);
    else if (is_declined)
        print_line("Nothing was changed.");
    else if (*outcome == recovery::Outcome::kNothingToDo)
        print_line(
            "Nothing to recover: the cluster has no brokers besides the survivors. Start them.");
    else if (!arguments.inventories.empty())
        print_line(
            "Recovered. Run the same command on the other survivors' hosts, then start all "
            "survivors.");
    else
        print_line("Recovered. Start every survivor, then add new brokers with --join.");
    return context.finish(is_declined && !arguments.is_dry_run ? ExitCode::kUsage : ExitCode::kOk);
}

void add_bucket_options(CLI::App& app, recovery::BucketAccess& bucket) {
    app.add_option("--object-store", bucket.url,
                   "Object store in which the records that no survivor has are verified (default: "
                   "the cluster's). Credentials are found as by the broker")
        ->type_name("URL");
    app.add_option("--object-store-endpoint", bucket.endpoint,
                   "The broker's object_store_endpoint (default: the cluster's)")
        ->type_name("URL");
    app.add_option("--object-store-region", bucket.region, "The broker's object_store_region")
        ->type_name("REGION");
    app.add_option("--object-store-ca", bucket.ca_file, "The broker's object_store_ca")
        ->type_name("FILE");
    app.add_option("--object-store-addressing", bucket.addressing,
                   "The broker's object_store_addressing (default: auto)")
        ->check(CLI::IsMember({"auto", "path", "virtual"}));
}

}  // namespace

void add_cluster_recover(CLI::App& cluster, Context& context) {
    const auto arguments = std::make_shared<RecoverArguments>();
    CLI::App* app = cluster.add_subcommand(
        "recover", "Make stopped brokers a working cluster after a majority is lost for good");
    app->add_option("--data-dir", arguments->data_dirs,
                    "The data_dir of a surviving broker. Repeat it for each survivor on this host")
        ->type_name("DIR")
        ->required();
    app->add_option("--extra-data-dir,--extra-data-dirs", arguments->extra_data_dirs,
                    "One of the survivors' extra_data_dirs. Can be repeated")
        ->type_name("DIR")
        ->delimiter(',');
    app->add_option("--node-id", arguments->node_ids,
                    "Id of a survivor, if a data directory holds several brokers. Can be repeated")
        ->type_name("ID");
    CLI::Option* dry_run =
        app->add_flag("--dry-run", arguments->is_dry_run, "Only show what would be lost");
    CLI::Option* inventory =
        app->add_option("--inventory", arguments->inventories,
                        "A file from --export. Pass the files of all survivors, including this one")
            ->type_name("FILE");
    app->add_option("--export", arguments->export_file,
                    "Only write an inventory of this host's survivors, for those on other hosts")
        ->type_name("FILE")
        ->excludes(dry_run)
        ->excludes(inventory);
    add_bucket_options(*app, arguments->bucket);
    app->footer(
        "\nExamples:\n"
        "  walrus-cli cluster recover --data-dir /var/lib/walrus --dry-run\n"
        "  walrus-cli --yes -o json cluster recover --data-dir /var/lib/walrus\n\n"
        "With survivors on several hosts, export on each, exchange the files, and recover on "
        "each:\n"
        "  walrus-cli cluster recover --data-dir DIR --export 1.inv\n"
        "  walrus-cli cluster recover --data-dir DIR --inventory 1.inv --inventory 2.inv\n\n"
        "Acknowledged records can be lost. If the command is interrupted, run it again.\n\n"
        "Exit codes: 0 success, 1 failure or a running broker, 2 usage error or not confirmed.");
    app->callback([&context, arguments] {
        context.work = [&context, arguments] { return run_recovery(context, *arguments); };
    });
}

}  // namespace walrus::client

// walrus-cli migrate: copies a running Kafka cluster, shows the lag, and ends with a cut-over.
#include <fmt/format.h>
#include <poll.h>

#include <CLI/CLI.hpp>
#include <iostream>
#include <set>

#include "walrus/base/clock.h"
#include "walrus/client/backup/migration/migration.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/cli/verbs.h"

namespace walrus::client {
namespace {

struct MigrateArguments {
    std::string from;
    net::TlsFiles tls;
    std::string mechanism = "SCRAM-SHA-256";
    std::string username;
    std::string password;
    std::vector<std::string> topics;
    bool cut_over = false;
    bool verify = false;
};

// One run of the command.
class MigrateRun {
public:
    MigrateRun(const Context& context, const MigrateArguments& arguments, KafkaNodes& source,
               KafkaNodes& target)
        : context_(context),
          arguments_(arguments),
          migration_(source, target, arguments.topics, observer_) {
        observer_.warn = [this](std::string_view text) {
            if (warnings_.emplace(text).second) context_.warn(text);
        };
    }

    // Runs until the cut-over or the verification is complete, or until an interrupt.  It waits for
    // a cluster that has become unavailable.
    ExitCode run() {
        for (std::string last_error; !interrupted();) {
            const Result<bool> is_done = step();
            if (is_done && *is_done) return conclude();
            if (is_done || interrupted()) continue;
            const Errc code = is_done.error().code;
            if (code != Errc::kNotLeader && code != Errc::kTimeout && code != Errc::kClosed &&
                code != Errc::kNotFound)
                return context_.fail(is_done.error());
            if (std::exchange(last_error, is_done.error().message) != is_done.error().message)
                context_.note(fmt::format("retrying: {}", last_error));
            synchronize_due_ms_ = 0;
            changed_ms_ = now_ms();
            ::poll(nullptr, 0, 500);
        }
        context_.note("the migration was interrupted; the same command resumes it");
        return context_.finish(ExitCode::kInterrupted);
    }

private:
    static constexpr std::uint64_t kSynchronizeMs = 5'000;
    static constexpr std::uint64_t kReportMs = 2'000;
    static constexpr std::uint64_t kQuietMs = 1'500;
    static constexpr std::int64_t kVerifiedOffsets = 100;

    static std::uint64_t now_ms() { return system_clock().monotonic_ns() / 1'000'000; }

    // Copies a little.  Returns true when the command's goal has been reached.
    Result<bool> step() {
        if (now_ms() >= synchronize_due_ms_) WALRUS_RETURN_IF_ERROR(synchronize());
        if (arguments_.verify && !arguments_.cut_over) {
            WALRUS_RETURN_IF_ERROR(migration_.measure_lag());
            WALRUS_RETURN_IF_ERROR(verify_records());
            return true;
        }
        const Result<bool> has_copied = migration_.copy_some();
        if (!has_copied) return has_copied.error();
        if (now_ms() >= report_due_ms_) WALRUS_RETURN_IF_ERROR(report());
        if (*has_copied) return false;
        if (arguments_.cut_over && now_ms() - changed_ms_ >= kQuietMs) return try_cut_over();
        ::poll(nullptr, 0, 50);
        return false;
    }

    Status synchronize() {
        const std::uint64_t began_ms = now_ms();
        const Result<bool> has_changed = migration_.synchronize(arguments_.cut_over);
        if (!has_changed) return has_changed.error();
        if (*has_changed) changed_ms_ = now_ms();
        // With many topics or groups, most of the time must still go to the records.
        synchronize_due_ms_ = now_ms() + std::max(kSynchronizeMs, 4 * (now_ms() - began_ms));
        return {};
    }

    // Returns true if the clusters agree and the source has not changed since `changed_ms_`.
    Result<bool> try_cut_over() {
        const std::uint64_t quiet_since_ms = changed_ms_;
        WALRUS_RETURN_IF_ERROR(migration_.measure_lag());
        if (migration_.status().lag == 0) WALRUS_RETURN_IF_ERROR(verify_records());
        WALRUS_RETURN_IF_ERROR(synchronize());
        if (changed_ms_ != quiet_since_ms) {
            context_.note(
                "waiting: the source still receives records or offset commits; stop its producers "
                "and consumers");
            return false;
        }
        if (migration_.status().lag > 0) {
            context_.note(
                "waiting: a transaction is still open in the source; let it commit or time out");
            changed_ms_ = now_ms();
            return false;
        }
        WALRUS_RETURN_IF_ERROR(migration_.verify_offsets());
        return true;
    }

    Status verify_records() {
        const auto on_progress = [&](std::uint64_t records) -> Status {
            if (interrupted()) return Error{Errc::kClosed, "interrupted"};
            if (arguments_.verify && now_ms() >= report_due_ms_) {
                report_due_ms_ = now_ms() + kReportMs;
                context_.note(fmt::format("verified {} records so far", records));
            }
            return {};
        };
        const auto verified = migration_.verify_records(
            arguments_.verify ? INT64_MAX : kVerifiedOffsets, on_progress);
        if (!verified) return verified.error();
        verified_records_ = *verified;
        return {};
    }

    Json status_json(std::string_view state) const {
        const backup::MigrationStatus status = migration_.status();
        return {{"state", state},
                {"topics", status.topics},
                {"partitions", status.partitions},
                {"groups", status.groups},
                {"acls", status.acls},
                {"lag", status.lag},
                {"copied_bytes", status.copied_bytes}};
    }

    Status report() {
        WALRUS_RETURN_IF_ERROR(migration_.measure_lag());
        report_due_ms_ = now_ms() + kReportMs;
        const backup::MigrationStatus status = migration_.status();
        const std::string line = fmt::format(
            "lag {} offsets in {} partitions of {} topics, {:.1f} MB copied", status.lag,
            status.partitions, status.topics, static_cast<double>(status.copied_bytes) / 1e6);
        if (context_.json() && !arguments_.cut_over)
            std::cout << status_json("copying").dump() << '\n' << std::flush;
        else if (std::exchange(last_report_, line) != line)
            context_.note(line);
        return {};
    }

    ExitCode conclude() {
        if (const Status finished = arguments_.cut_over ? migration_.finish() : Status(); !finished)
            return context_.fail(finished.error());
        const backup::MigrationStatus status = migration_.status();
        if (context_.json()) {
            Json document = status_json(arguments_.cut_over ? "complete" : "verified");
            document["verified_records"] = verified_records_;
            document["warnings"] = warnings_;
            print_json(context_, document);
        } else if (!arguments_.cut_over) {
            print_line("{} records are equal in both clusters, and {} offsets are not copied yet",
                       verified_records_, status.lag);
        } else {
            print_line("migrated {} topics with {} partitions, {} consumer groups and {} ACLs",
                       status.topics, status.partitions, status.groups, status.acls);
            print_line("verified all end offsets, all committed offsets and {} records",
                       verified_records_);
            for (const std::string& warning : warnings_) print_line("check: {}", warning);
            print_line("start the clients with bootstrap.servers={}", context_.kafka_address);
        }
        return context_.finish();
    }

    const Context& context_;
    const MigrateArguments& arguments_;
    backup::Observer observer_;
    backup::Migration migration_;
    std::set<std::string> warnings_;
    std::string last_report_;
    std::uint64_t synchronize_due_ms_ = 0;
    std::uint64_t report_due_ms_ = 0;
    std::uint64_t changed_ms_ = now_ms();  // When the source was last seen to change.
    std::uint64_t verified_records_ = 0;
};

ExitCode migrate_cluster(const Context& context, const MigrateArguments& arguments) {
    KafkaOptions from{.bootstrap = arguments.from,
                      .timeout_ms = context.timeout_ms,
                      .client_id = "walrus-migrate"};
    if (!arguments.tls.empty()) from.tls = arguments.tls;
    from.properties = {{"sasl.mechanism", arguments.mechanism},
                       {"sasl.username", arguments.username},
                       {"sasl.password", arguments.password}};
    const auto source = KafkaNodes::open(from);
    if (!source)
        return context.fail(
            {source.error().code, fmt::format("cannot connect to the source: {}; check --from and "
                                              "the --from-tls and --from-sasl options",
                                              source.error().message)});
    const Result<KafkaOptions> options = context.kafka_options();
    if (!options) return context.fail(options.error());
    const auto target = KafkaNodes::open(*options);
    if (!target) return context.fail(target.error());
    if ((*source)->metadata().cluster_id == (*target)->metadata().cluster_id)
        return context.usage(
            "--from and --kafka name the same cluster; give the address of Walrus with --kafka");
    catch_interrupts();
    return MigrateRun(context, arguments, **source, **target).run();
}

}  // namespace

void add_migrate(CLI::App& app, Context& context) {
    const auto arguments = std::make_shared<MigrateArguments>();
    CLI::App* command =
        app.add_subcommand("migrate", "Copy a running Kafka cluster, keeping all offsets");
    command->footer(
        "\nExamples:\n  walrus-cli migrate --from kafka1:9092\n"
        "  walrus-cli migrate --from kafka1:9093 --from-tls-ca ca.pem --from-sasl-username admin\n"
        "  walrus-cli migrate --from kafka1:9092 --cut-over\n\n"
        "The command copies topics, configs, committed records, group offsets and ACLs until it "
        "is\n"
        "interrupted. The same command resumes it. It never writes to the source. When the lag is\n"
        "small, stop it, stop all clients of the source, and run it with --cut-over.");
    command
        ->add_option("--from", arguments->from,
                     "Brokers of the source cluster, separated by commas")
        ->type_name("HOST:PORT")
        ->required();
    command->add_flag("--cut-over", arguments->cut_over,
                      "Catch up, verify both clusters, apply the topic configs and exit");
    command->add_flag("--verify", arguments->verify,
                      "Compare every copied record with the source and exit");
    command
        ->add_option("--topics", arguments->topics,
                     "Migrate only these topics (separated by commas), without ACLs")
        ->delimiter(',')
        ->allow_extra_args(false);
    command
        ->add_option("--from-tls-ca", arguments->tls.authority,
                     "Connect to the source with TLS, and trust this CA certificate (PEM)")
        ->type_name("FILE");
    command
        ->add_option("--from-tls-cert", arguments->tls.certificate,
                     "Client certificate for the source (PEM)")
        ->type_name("FILE");
    command
        ->add_option("--from-tls-key", arguments->tls.key,
                     "Private key of that client certificate (PEM)")
        ->type_name("FILE");
    command
        ->add_option("--from-sasl-mechanism", arguments->mechanism,
                     "SASL mechanism of the source (default: SCRAM-SHA-256)")
        ->check(CLI::IsMember({"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"}));
    command->add_option("--from-sasl-username", arguments->username,
                        "SASL user name for the source");
    command->add_option("--from-sasl-password", arguments->password, "SASL password for the source")
        ->envname("WALRUS_FROM_SASL_PASSWORD");
    command->callback([&context, arguments] {
        context.work = [&context, arguments] { return migrate_cluster(context, *arguments); };
    });
}

}  // namespace walrus::client

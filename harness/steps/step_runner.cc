#include "harness/steps/step_runner.h"

#include <fmt/format.h>
#include <signal.h>

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <future>
#include <mutex>
#include <set>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/settings.h"
#include "harness/driver/shipped_files.h"
#include "harness/metrics/warm_broker.h"
#include "harness/scenario/expectation.h"
#include "harness/steps/broker_watch.h"
#include "harness/steps/bystander.h"
#include "harness/steps/command_step.h"
#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kStepTimeoutMs = 600'000;  // For a broker.
constexpr std::uint64_t kStepPollNs = 250'000'000;
constexpr std::uint64_t kExitPollNs = 1'000'000;

using StepProgress = std::function<void(const std::string&)>;

double compiler_share_in(const WriteFigures& write) {
    return static_cast<double>(write.broker.compiler_cpu_ns) /
           static_cast<double>(std::max<std::uint64_t>(write.broker.cpu_ns, 1));
}

class StepRunner {
public:
    StepRunner(System& system, RowObjectStore* object_store, RequestClient& client,
               CommandRunner& commands, const BlockDevice& device, PacedClock& clock,
               const StepProgress& progress)
        : system_(system),
          nodes_(system.nodes()),
          object_store_(object_store),
          client_(client),
          commands_(commands),
          device_(device),
          clock_(clock),
          progress_(progress),
          states_(nodes_ == nullptr ? 0 : nodes_->count(), State::kRunning) {}

    // Runs the step, and adds its figures to `write`.
    Status run(const Step& step, Measure measure, WriteFigures& write) {
        if (step.action == StepAction::kRun && !commands_.has_command(step)) {
            write.steps.push_back({step.name, {}});
            return {};
        }
        WALRUS_RETURN_IF_ERROR(prepare(step));
        latency_ = {};
        bytes_ = 0;
        fetched_records_ = 0;
        Bystander bystander(kernel_clock());
        if (!step.bystander.empty()) WALRUS_RETURN_IF_ERROR(start_bystander(step, bystander));
        BrokerWatch watch(system_, clock_);
        for (const std::uint32_t node : nodes_in(State::kRunning))
            if (step.stalls) WALRUS_RETURN_IF_ERROR(watch.probe(nodes_->facts(node), client_));
        const ResourceTotals before = observe_step(step);
        watch.start_cpu_clocks();
        const std::uint64_t begin_ns = clock_.monotonic_ns();
        WALRUS_RETURN_IF_ERROR(act(step));
        WALRUS_RETURN_IF_ERROR(send_and_wait(step, begin_ns));
        const std::uint64_t time_ns = clock_.monotonic_ns() - begin_ns;
        watch.stop_cpu_clocks();
        const auto beside = bystander.finish(kernel_clock().monotonic_ns());
        if (!beside) return beside.error();
        StepFigures figures{step.name,
                            {{"time_ns", static_cast<double>(time_ns)},
                             {"operations", static_cast<double>(latency_.count())},
                             {"bytes", static_cast<double>(bytes_)},
                             {"p99_ns", static_cast<double>(latency_.quantile(0.99))}}};
        figures.resources = resources_between(before, observe_step(step));
        if (!step.bystander.empty())
            figures.values["bystander_p99_ns"] = static_cast<double>(beside->quantile(0.99));
        // A scrape can stall a broker too, so the watch includes it.
        auto metrics = read_metrics(step.metrics);
        if (!metrics) return metrics.error();
        figures.values.merge(*metrics);
        const BrokerCost cost = watch.finish(figures);
        if (step.action == StepAction::kShareConsume) {
            figures.values["records_per_s"] = std::round(static_cast<double>(latency_.count()) *
                                                         1e9 / static_cast<double>(time_ns));
        }
        if (step.action == StepAction::kRun)
            WALRUS_RETURN_IF_ERROR(commands_.finish(step, figures));
        if (step.measured) {
            const Histogram& judged =
                measure == Measure::kStepP99 && !step.bystander.empty() ? *beside : latency_;
            write.broker.cpu_ns += cost.cpu_ns;
            write.broker.compiler_cpu_ns += cost.compiler_cpu_ns;
            write.broker.written_bytes += cost.written_bytes;
            write.window_ns += time_ns;
            write.latency_ns.merge(judged);
            write.appends += judged.count();
            // Brokers fill their fetch responses differently, so a rate counts the records.
            write.records += std::max(judged.count(),
                                      measure == Measure::kStepRate ? fetched_records_.load() : 0);
        }
        write.steps.push_back(std::move(figures));
        if (step.action == StepAction::kCreateTopics)
            write.effective_config = system_.effective_config();
        for (const std::uint32_t node : nodes_in(State::kRunning)) {
            if (const pid_t pid = nodes_->facts(node).pid; pid > 0 && ::kill(pid, 0) == 0) continue;
            return Error{Errc::kClosed,
                         fmt::format("broker {} has exited", nodes_->facts(node).name)};
        }
        return {};
    }

    // Runs the step without measuring it, until the JIT compilers are idle.  A JVM discards
    // compiled code when a new topic or another load takes a new path through it.
    Status lead_in(Step step) {
        constexpr int kLeadInSlices = 12;
        step.duration_ns /= 2;
        for (int slice = 0; slice < kLeadInSlices; ++slice) {
            WriteFigures write;
            WALRUS_RETURN_IF_ERROR(run(step, Measure::kSteps, write));
            if (compiler_share_in(write) <= kMaxWarmCompilerShare / 2) break;
        }
        return {};
    }

    // Waits up to 30 s until the brokers use less than a tenth of a CPU, so that their background
    // work does not fall into another system's measurement.
    void await_idle_brokers() {
        constexpr std::uint64_t kIdleWindowNs = 100'000'000;
        constexpr int kIdleWindows = 300;
        for (int window = 0; window < kIdleWindows; ++window) {
            BrokerWatch watch(system_, clock_);
            watch.start_cpu_clocks();
            clock_.wait_until(clock_.monotonic_ns() + kIdleWindowNs);
            watch.stop_cpu_clocks();
            StepFigures unused;
            if (watch.finish(unused).cpu_ns < kIdleWindowNs / 10) return;
        }
    }

    // Checks that no acknowledged offset is missing.  The brokers that are down start first.
    Status check() {
        if (topics_.names.empty()) return {};
        WALRUS_RETURN_IF_ERROR(act({.action = StepAction::kStart}));
        return client_.check_end_offsets(topics_);
    }

private:
    enum class State { kRunning, kDown, kRemoved };

    ResourceTotals observe_step(const Step& step) const {
        return step.measured ? observe_resources(system_.processes(), device_) : ResourceTotals{};
    }

    std::vector<std::uint32_t> nodes_in(State state) const {
        std::vector<std::uint32_t> found;
        for (std::uint32_t node = 0; node < states_.size(); ++node)
            if (states_[node] == state) found.push_back(node);
        return found;
    }

    // Starts the step's bystander on a topic of its own, which the first call creates.
    Status start_bystander(const Step& step, Bystander& bystander) {
        if (bystander_topic_.names.empty()) {
            const auto all = system_.streams()->open_topics(
                {.topics = static_cast<std::uint32_t>(topics_.names.size()) + 1});
            if (!all) return all.error();
            bystander_topic_.names = {all->names.back()};
        }
        return bystander.start(
            client_, bystander_topic_,
            step.bystander == "commit" ? StepAction::kCommit : StepAction::kProduce);
    }

    // Checks that the step can run, and does the work that must not count towards its time.
    Status prepare(const Step& step) {
        if (nodes_ == nullptr) {
            client_.prepare(step);
            return {};
        }
        const bool checkpoints = step.action == StepAction::kCheckpoint;
        const bool restores = step.action == StepAction::kRestoreFromObjectStore;
        if ((checkpoints || restores) && nodes_->broker_admin() == nullptr)
            return Error{Errc::kUnsupported, "checkpoints and restores need the driver walrusd"};
        if (nodes_in(State::kRunning).empty() &&
            (checkpoints || step.action <= StepAction::kDeleteTopics))
            return Error{Errc::kClosed, "no broker is running; add a step start before this one"};
        client_.prepare(step);
        return restores ? delete_data() : Status();
    }

    // Empties the data directories of all brokers.  Fails unless all of them are down.
    Status delete_data() {
        if (nodes_in(State::kDown).size() < states_.size()) {
            return Error{Errc::kInvalidArgument,
                         "a restore needs all brokers to be down, and none to be removed; add a "
                         "step kill with brokers = \"all\" before this one"};
        }
        for (std::uint32_t node = 0; node < states_.size(); ++node) {
            const std::string data = nodes_->facts(node).data;
            std::error_code error;
            for (const auto& entry : std::filesystem::directory_iterator(data, error))
                if (!error) std::filesystem::remove_all(entry.path(), error);
            if (error) return os_error("empty", data, error.value());
        }
        return {};
    }

    // Returns the nodes that the key `brokers` selects.
    Result<std::vector<std::uint32_t>> select(const std::string& brokers) {
        std::vector<std::uint32_t> chosen =
            nodes_in(brokers == "down" ? State::kDown : State::kRunning);
        if (brokers == "all" || brokers == "down") return chosen;
        if (brokers == "controller" || brokers == "other") {
            auto controller = nodes_->find(Role::kController);
            if (!controller || brokers == "controller" || chosen.size() == 1) return controller;
            std::erase_if(chosen, [&](std::uint32_t node) {
                return std::ranges::count(*controller, node) > 0;
            });
            return std::vector{chosen.back()};
        }
        std::vector<std::uint32_t> named;
        for (const std::string& name : split_words(brokers)) {
            const auto found = std::ranges::find(
                chosen, name, [&](std::uint32_t node) { return nodes_->facts(node).name; });
            if (found == chosen.end()) {
                return Error{Errc::kInvalidArgument,
                             fmt::format("brokers: no running broker is called \"{}\"; use "
                                         "controller, other, all, down, or names such as \"n2 n3\"",
                                         name)};
            }
            named.push_back(*found);
        }
        return named;
    }

    // Does the step's action, unless the action is that of the client.
    Status act(const Step& step) {
        switch (step.action) {
            case StepAction::kCreateTopics: {
                auto topics = system_.streams()->open_topics(
                    {.topics = step.topics, .partitions = step.partitions / step.topics});
                if (!topics) return std::move(topics).error();
                topics_ = std::move(*topics);
                return {};
            }
            case StepAction::kDeleteTopics: topics_ = {}; return system_.delete_topics();
            case StepAction::kKill:
            case StepAction::kStop:
            case StepAction::kRemove: return take_down(step);
            case StepAction::kStart: return bring_up(State::kDown);
            case StepAction::kAdd: return bring_up(State::kRemoved);
            case StepAction::kCheckpoint:
                return nodes_->broker_admin()->take_checkpoint(nodes_in(State::kRunning).front(),
                                                               kStepTimeoutMs);
            case StepAction::kRestoreFromObjectStore: return restore();
            case StepAction::kRun: return commands_.run(step, placeholders());
            default:
                if (!needs_row_object_store(step.action)) return {};
                return object_store_->run(call_of(step, {}));
        }
    }

    Settings placeholders() const {
        Settings values = nodes_->command_placeholders();
        for (std::uint32_t node = 0; node < states_.size(); ++node)
            values["bootstrap"] += (node == 0 ? "" : ",") + nodes_->facts(node).address;
        if (!topics_.names.empty()) values["topic"] = topics_.names.front();
        std::error_code error;
        values["scenarios"] = std::filesystem::absolute(find_shipped_file("scenarios"), error);
        return values;
    }

    // Restores the cluster on the first broker, and lets the others join it.
    Status restore() {
        WALRUS_RETURN_IF_ERROR(nodes_->broker_admin()->start_restore(0));
        states_[0] = State::kRunning;
        WALRUS_RETURN_IF_ERROR(nodes_->wait_ready(0, kStepTimeoutMs));
        return bring_up(State::kDown);
    }

    Status take_down(const Step& step) {
        const auto chosen = select(step.brokers);
        if (!chosen) return chosen.error();
        const bool removes = step.action == StepAction::kRemove;
        if (removes && nodes_->membership() == nullptr)
            return Error{Errc::kUnsupported, "remove needs the driver walrusd and several nodes"};
        for (const std::uint32_t node : *chosen) {
            const NodeFacts facts = nodes_->facts(node);
            if (removes) {
                WALRUS_RETURN_IF_ERROR(nodes_->membership()->remove(node));
            } else if (states_[node] == State::kRunning) {
                ::kill(facts.pid, step.action == StepAction::kKill ? SIGKILL : facts.stop_signal);
            }
            states_[node] = removes ? State::kRemoved : State::kDown;
        }
        const std::uint64_t deadline_ns = clock_.monotonic_ns() + kStepTimeoutMs * 1'000'000;
        for (const std::uint32_t node : *chosen) {
            while (!nodes_->collected_status(node)) {
                if (clock_.monotonic_ns() > deadline_ns)
                    return Error{Errc::kTimeout, "a broker did not exit within 10 minutes"};
                clock_.wait_until(clock_.monotonic_ns() + kExitPollNs);
            }
        }
        return {};
    }

    Status bring_up(State state) {
        const std::vector<std::uint32_t> chosen = nodes_in(state);
        if (chosen.empty() && state == State::kRemoved)
            return Error{Errc::kInvalidArgument, "add needs an earlier step remove"};
        for (const std::uint32_t node : chosen) {
            if (state == State::kDown) WALRUS_RETURN_IF_ERROR(nodes_->start(node));
            if (state == State::kRemoved) WALRUS_RETURN_IF_ERROR(nodes_->membership()->join(node));
            states_[node] = State::kRunning;
        }
        for (const std::uint32_t node : chosen)
            WALRUS_RETURN_IF_ERROR(nodes_->wait_ready(node, kStepTimeoutMs));
        return {};
    }

    // Returns each metric of each running broker that has it, under the name "METRIC@n1".
    // Fails if none of them has a metric.
    Result<std::map<std::string, double>> read_metrics(const std::vector<std::string>& names) {
        std::map<std::string, double> values;
        if (names.empty() || nodes_->broker_admin() == nullptr) return values;
        std::set<std::string> missing(names.begin(), names.end());
        for (const std::uint32_t node : nodes_in(State::kRunning)) {
            const std::string text = nodes_->broker_admin()->metrics(node);
            for (const std::string& name : names) {
                const auto sum = sum_of_metric(text, name);
                if (!sum) continue;
                values[name + "@" + nodes_->facts(node).name] = *sum;
                missing.erase(name);
            }
        }
        if (missing.empty()) return values;
        return Error{Errc::kNotFound,
                     fmt::format("no running broker has the metric {}", *missing.begin())};
    }

    // Returns why the step's condition does not hold, or "".  A system without metrics meets it.
    Result<std::string> unmet_condition(const Step& step) {
        if (step.until.empty() || nodes_->broker_admin() == nullptr) return std::string();
        const auto limit = parse_metric_limit(step.until);
        if (!limit) return limit.error();
        const auto values = read_metrics({limit->name});
        if (!values) return values.error();
        for (const auto& [name, value] : *values)
            if (!limit->bound.is_met_by(value)) return fmt::format("{} is {}", name, value);
        return std::string();
    }

    // Returns a call whose operations count towards the current step.
    StepCall call_of(const Step& step, std::stop_token stop) {
        const auto completed = [this](std::uint64_t latency_ns, std::uint64_t bytes) {
            const std::lock_guard lock(mutex_);
            latency_.record(latency_ns);
            bytes_ += bytes;
        };
        return {step, topics_, std::move(stop), completed,
                [this](std::uint64_t records) { fetched_records_ += records; }};
    }

    // Lets the client send the step's requests, and waits for the end of the step.
    Status send_and_wait(const Step& step, std::uint64_t begin_ns) {
        std::stop_source stop;
        std::future<Status> sending = std::async(std::launch::async, [&] {
            if (!sends_requests(step.action)) return Status();
            return client_.run(call_of(step, stop.get_token()));
        });
        Status waited = wait_for_end(step, begin_ns, sending);
        stop.request_stop();
        if (sending.valid()) WALRUS_RETURN_IF_ERROR(sending.get());
        return waited;
    }

    Status wait_for_end(const Step& step, std::uint64_t begin_ns, std::future<Status>& sending) {
        const std::uint64_t end_ns = begin_ns + step.duration_ns;
        const std::uint64_t timeout_ns = step.time_limit_ns();
        std::uint64_t unmet_since_ns = 0;
        for (std::uint64_t polls = 1;; ++polls) {
            const std::uint64_t now_ns = clock_.monotonic_ns();
            const std::uint64_t wait_ns =
                now_ns < end_ns ? std::min(kStepPollNs, end_ns - now_ns) : kStepPollNs;
            if (!sending.valid()) {
                clock_.wait_until(now_ns + wait_ns);
            } else if (sending.wait_for(std::chrono::nanoseconds(wait_ns)) ==
                       std::future_status::ready) {
                WALRUS_RETURN_IF_ERROR(sending.get());
            }
            Result<std::string> unmet = std::string();
            if ((step.repeat || !sending.valid()) && clock_.monotonic_ns() >= end_ns) {
                unmet = unmet_condition(step);
                if (!unmet) return unmet.error();
                if (unmet->empty()) return {};
                if (unmet_since_ns == 0) unmet_since_ns = now_ns;
                if (now_ns > unmet_since_ns + timeout_ns)
                    return Error{Errc::kTimeout,
                                 fmt::format("after {}, {}", format_duration(timeout_ns), *unmet)};
            }
            if (polls % 4 != 0) continue;
            const std::lock_guard lock(mutex_);
            progress_(fmt::format(
                "{}: {}", step.name,
                unmet->empty() ? format_count(latency_.count()) + " operations" : *unmet));
        }
    }

    System& system_;
    Nodes* const nodes_;  // Null for kept brokers, whose steps only send requests.
    RowObjectStore* const object_store_;
    RequestClient& client_;
    CommandRunner& commands_;
    const BlockDevice& device_;
    PacedClock& clock_;
    const StepProgress& progress_;
    std::vector<State> states_;
    TopicSet topics_;
    TopicSet bystander_topic_;
    std::atomic<std::uint64_t> fetched_records_ = 0;
    std::mutex mutex_;  // Guards the next two members while the client runs.
    Histogram latency_;
    std::uint64_t bytes_ = 0;
};

}  // namespace

Result<LoadReport> run_steps(System& system, const std::string& system_name,
                             RowObjectStore* object_store, const LoadRequest& request,
                             PacedClock& clock, const StepProgress& progress) {
    const bool is_kept = keeps_servers(request.row) && system.streams() != nullptr;
    std::unique_ptr<RequestClient> client;
    if (is_kept) {
        client = system.streams()->request_client();
    } else if (system.nodes() != nullptr) {
        client = system.nodes()->request_client();
    }
    if (client == nullptr)
        return Error{Errc::kUnsupported, "steps need Kafka brokers that the harness starts"};
    CommandRunner commands(system_name, request.files + "/commands");
    StepRunner runner(system, object_store, *client, commands, request.device, clock, progress);
    LoadReport report;
    const Activity before = observe_activity(request.device);
    for (const Step& step : request.row.steps) {
        progress(step.name);
        Status status = is_kept && step.measured && step.repeat ? runner.lead_in(step) : Status();
        if (status) status = runner.run(step, request.row.measure, report.write);
        if (object_store != nullptr) WALRUS_RETURN_IF_ERROR(object_store->check_alive());
        if (status) continue;
        return Error{status.error().code,
                     fmt::format("step \"{}\": {}", step.name, status.error().message)};
    }
    report.write.activity = activity_between(before, observe_activity(request.device));
    progress("checking the end offsets");
    WALRUS_RETURN_IF_ERROR(runner.check());
    if (is_kept) {
        WALRUS_RETURN_IF_ERROR(system.delete_topics());
        runner.await_idle_brokers();
    }
    return report;
}

Result<double> rehearse_steps(System& system, const Row& row, PacedClock& clock,
                              const StepProgress& progress) {
    constexpr std::uint64_t kRehearsalFactor = 3;
    LoadRequest request{.row = row, .device = {}};
    for (Step& step : request.row.steps)
        if (step.repeat) step.duration_ns *= kRehearsalFactor;
    const auto report =
        run_steps(system, "", nullptr, request, clock, [&](const std::string& text) {
            if (progress) progress(fmt::format("warm-up for {}: {}", row.name, text));
        });
    if (!report) return report.error();
    return compiler_share_in(report->write);
}

}  // namespace walrus::harness

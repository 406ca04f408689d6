#include "compare/command/command_starter.h"

#include <utility>
#include <vector>

#include "compare/command/command_system.h"
#include "harness/driver/settings.h"

namespace walrus::compare {
namespace {

class CommandStarter final : public harness::NodeStarter {
public:
    CommandStarter(harness::OpenRequest request, const LaunchPlan& plan, std::string path,
                   harness::NodeGroup& group)
        : request_(std::move(request)), path_(std::move(path)), group_(group), ports_(plan.ports) {
        for (const NodeLaunch& launch : plan.nodes)
            nodes_.push_back({request_.settings, launch, launch.config_files});
    }

    Status restart(std::uint32_t node) override {
        Node& state = nodes_[node];
        if (!state.has_changes) return group_.restart(node);
        NodeLaunch launch = state.launch;
        // A node may have rewritten one of its files, so only the changed ones are written.
        std::erase_if(launch.config_files, [&](const auto& file) {
            const auto written = state.written_files.find(file.first);
            return written != state.written_files.end() && written->second == file.second;
        });
        WALRUS_RETURN_IF_ERROR(group_.start(node, std::move(launch)));
        state.written_files = state.launch.config_files;
        state.has_changes = false;
        return {};
    }

    Status change_settings(std::uint32_t node, const harness::Settings& changes) override {
        Node& state = nodes_[node];
        auto settings = changed_node_settings(state.settings, changes);
        if (!settings) return std::move(settings).error();
        const auto options = parse_command_options(*settings);
        if (!options) return options.error();
        auto plan = make_launch_plan(
            *options, request_, [&] { return group_.ports().next(); }, ports_);
        if (!plan) return std::move(plan).error();
        WALRUS_RETURN_IF_ERROR(locate_programs(*plan, path_));
        ports_ = std::move(plan->ports);
        plan->nodes[node].streams = state.launch.streams;
        state.launch = std::move(plan->nodes[node]);
        state.settings = std::move(*settings);
        state.has_changes = true;
        return {};
    }

private:
    struct Node {
        harness::Settings settings;
        NodeLaunch launch;
        harness::Settings written_files;  // The configuration files of the last start.
        bool has_changes = false;         // `launch` is newer than the last start.
    };

    const harness::OpenRequest request_;
    const std::string path_;
    harness::NodeGroup& group_;
    NamedPorts ports_;
    std::vector<Node> nodes_;
};

}  // namespace

Result<harness::Settings> changed_node_settings(const harness::Settings& settings,
                                                const harness::Settings& changes) {
    if (settings.contains("address")) return harness::with_changes(settings, changes, {});
    auto changed = harness::with_changes(settings, changes,
                                         {settings.contains("library") ? "library" : "start",
                                          "config.*", "env.*", "ready.*", "stop_signal"});
    if (changed && changes.contains("start"))
        std::erase_if(*changed,
                      [](const auto& each) { return each.first.starts_with("start_of."); });
    return changed;
}

std::shared_ptr<harness::NodeStarter> make_command_starter(const harness::OpenRequest& request,
                                                           const LaunchPlan& plan,
                                                           const std::string& path,
                                                           harness::NodeGroup& group) {
    return std::make_shared<CommandStarter>(request, plan, path, group);
}

}  // namespace walrus::compare

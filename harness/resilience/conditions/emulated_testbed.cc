#include "harness/resilience/conditions/emulated_testbed.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/mount.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <map>
#include <utility>

#include "harness/driver/settings.h"
#include "harness/metrics/device_floor.h"
#include "harness/resilience/faultfs/node_disks.h"
#include "harness/resilience/network/link_shaper.h"
#include "harness/resilience/network/namespace_network.h"
#include "harness/resilience/network/zone_links.h"
#include "harness/scenario/conditions.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kDiskProbeNs = 50'000'000;

class EmulatedTestbed final : public Testbed {
public:
    explicit EmulatedTestbed(std::string directory) : directory_(std::move(directory)) {}
    ~EmulatedTestbed() override {
        for (const auto& [job, mount] : mounts_) ::umount2(mount.target.c_str(), MNT_DETACH);
        disks_.reset();
        std::error_code ignored;
        std::filesystem::remove_all(directory_, ignored);
    }

    Status add_volumes(const Conditions& conditions, std::uint32_t nodes) {
        WALRUS_RETURN_IF_ERROR(Volume::check_present());
        std::vector<NodePlace> places(nodes);
        auto disks = NodeDisks::create(directory_, 1, places);
        if (!disks) return std::move(disks).error();
        disks_ = std::move(*disks);
        WALRUS_RETURN_IF_ERROR(disks_->mount_volumes(0));
        for (std::uint32_t node = 0; node < nodes; ++node) {
            disks_->add_limits(node, 0,
                               {.latency_ns = conditions.disk_latency_ns,
                                .iops = conditions.disk_iops,
                                .bytes_per_s = conditions.disk_bytes_per_s});
        }
        const auto floor = measure_device_floor(data(), kDiskProbeNs, machine_clock());
        if (!floor) return floor.error();
        return add_evidence("a durable write", floor->overwrite_ns.quantile(0.5),
                            conditions.disk_latency_ns);
    }

    Status add_zones(const Conditions& conditions, std::uint32_t nodes) {
        auto network = make_namespace_network(nodes);
        if (!network) return std::move(network).error();
        network_ = std::move(*network);
        auto links = ZoneLinks::start(*network_, conditions.zones, conditions.round_trip_ns);
        if (!links) return std::move(links).error();
        links_ = std::move(*links);
        LinkShaper shaper(*network_, ZoneLinks::kDevice);
        for (Party node = 0; node < nodes; ++node) {
            WALRUS_RETURN_IF_ERROR(
                shaper.add_cap(node, {.bytes_per_s = conditions.link_bytes_per_s}));
        }
        const auto round_trip_ns = measure_round_trip_ns(*network_, {0, 1});
        if (!round_trip_ns) return round_trip_ns.error();
        const auto capped = shaper.counts(0);
        if (!capped) return capped.error();
        if (capped->bytes == 0) return Error{Errc::kIo, "a probe bypassed the link's cap"};
        return add_evidence("a round trip between zones", *round_trip_ns, conditions.round_trip_ns);
    }

    std::string data() const override { return disks_ ? disks_->directory(0, 0) : directory_; }
    std::string evidence() const override {
        return fmt::format("{}", fmt::join(evidence_, ", and "));
    }

    Result<std::vector<NodePlace>> place_nodes(const std::string& directory,
                                               std::uint32_t nodes) override {
        std::vector<NodePlace> places(nodes);
        for (Party node = 0; network_ && node < nodes; ++node) places[node] = network_->place(node);
        // The mounts keep all files of a job below its directory, where they are counted and
        // evicted.
        for (Party node = 1; disks_ && node < nodes; ++node) {
            const BindMount mount{
                .source = disks_->directory(node, 0) / std::filesystem::path(directory).filename(),
                .target = fmt::format("{}/disk-{}", directory, node + 1)};
            std::error_code ignored;  // mount() reports a missing directory.
            std::filesystem::create_directory(mount.source, ignored);
            std::filesystem::create_directory(mount.target, ignored);
            if (::mount(mount.source.c_str(), mount.target.c_str(), nullptr, MS_BIND, nullptr) !=
                0) {
                return os_error("mount a volume on", mount.target, errno);
            }
            mounts_.emplace(directory, mount);
            places[node].data = mount.target;
        }
        return places;
    }

    void release(const std::string& directory) override {
        while (const auto entry = mounts_.extract(directory)) {
            ::umount2(entry.mapped().target.c_str(), MNT_DETACH);
            std::error_code ignored;
            std::filesystem::remove_all(entry.mapped().source, ignored);
        }
    }

    Status check_alive() const override { return disks_ ? disks_->check_alive() : Status(); }

private:
    struct BindMount {
        std::string source = {};
        std::string target = {};
    };

    // Records what a probe measured.  Fails if it was faster than the conditions allow.
    Status add_evidence(std::string_view what, std::uint64_t measured_ns, std::uint64_t min_ns) {
        evidence_.push_back(fmt::format("{} took {}", what, format_duration(measured_ns)));
        if (measured_ns >= min_ns) return {};
        return Error{Errc::kIo, fmt::format("{}, which is less than {}", evidence_.back(),
                                            format_duration(min_ns))};
    }

    const std::string directory_;
    std::unique_ptr<NodeDisks> disks_;
    std::unique_ptr<Network> network_;
    std::unique_ptr<ZoneLinks> links_;
    std::multimap<std::string, BindMount> mounts_;  // By the job's directory.
    std::vector<std::string> evidence_;
};

}  // namespace

Result<std::unique_ptr<Testbed>> make_emulated_testbed(const Scenario& scenario,
                                                       const std::string& directory) {
    // Any other user could not return to the host's network for the next scenario.
    if (::geteuid() != 0) return Error{Errc::kUnsupported, "named conditions need root"};
    const Conditions conditions = conditions_of(scenario);
    std::error_code error;
    std::filesystem::create_directory(directory, error);
    if (error) return os_error("create", directory, error.value());
    auto testbed = std::make_unique<EmulatedTestbed>(directory);
    if (conditions.disk_latency_ns > 0)
        WALRUS_RETURN_IF_ERROR(testbed->add_volumes(conditions, max_nodes(scenario)));
    if (conditions.zones > 0)
        WALRUS_RETURN_IF_ERROR(testbed->add_zones(conditions, max_nodes(scenario)));
    return std::unique_ptr<Testbed>(std::move(testbed));
}

}  // namespace walrus::harness

#include "harness/hosts/placement.h"

#include <fmt/format.h>

#include "harness/hosts/remote_host.h"

namespace walrus::harness {

Result<std::vector<NodePlace>> place_on_hosts(const std::string& hosts_file, std::uint32_t nodes,
                                              const std::string& directory) {
    const auto file = load_hosts_file(hosts_file);
    if (!file) return file.error();
    if (file->nodes.size() < nodes) {
        return Error{Errc::kInvalidArgument,
                     fmt::format("cannot place {} nodes: {} has {} [[node]] tables", nodes,
                                 hosts_file, file->nodes.size())};
    }
    std::vector<NodePlace> places;
    for (const HostSpec& spec : std::span(file->nodes).first(nodes)) {
        auto host = RemoteHost::connect(spec, directory);
        if (!host) return std::move(host).error();
        places.push_back({.host = (*host)->address(), .remote = *host});
    }
    return places;
}

Status check_hosts_intact(std::span<const NodePlace> places) {
    for (const NodePlace& place : places) {
        if (place.remote) WALRUS_RETURN_IF_ERROR(place.remote->check_intact());
    }
    return {};
}

Status release_hosts(std::span<const NodePlace> places) {
    Status first;
    for (const NodePlace& place : places) {
        const Status released = place.remote ? place.remote->release() : Status();
        if (first) first = released;
    }
    return first;
}

}  // namespace walrus::harness

// MemberAdmin: what a member of a cluster shows on its admin pages, and does for operators.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "walrus/broker/broker.h"
#include "walrus/cluster/member/member.h"
#include "walrus/net/peers/peer_transport.h"
#include "walrus/node/admin/cluster_admin.h"
#include "walrus/node/cluster/cluster_facts.h"

namespace walrus::node {

class MemberAdmin final : public ClusterAdmin {
public:
    // All of them outlive it.
    MemberAdmin(const broker::Broker& broker, member::ClusterMember& member,
                const net::PeerTransport& transport)
        : broker_(broker), member_(member), transport_(transport) {}

    AdminPagePtr page(ClusterPage which) const override;
    std::vector<broker::LogStats> logs() const override;
    AdminPagePtr stop_page(std::optional<std::uint32_t> node, SharedFlag may_stop) const override;
    std::string trace_json(std::size_t most, bool slowest, bool stops) override;
    void operate(const OperationRequest& request, JsonCallback done) override;

private:
    std::string cluster_json(const ClusterFacts& facts) const;
    std::string nodes_json(const ClusterFacts& facts) const;
    std::string metrics(const ClusterFacts& facts) const;

    const broker::Broker& broker_;
    member::ClusterMember& member_;
    const net::PeerTransport& transport_;
};

}  // namespace walrus::node

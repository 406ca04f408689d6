#include "walrus/cluster/member/joining/join_message.h"

#include "walrus/cluster/member/field_codec.h"

namespace walrus::member {

namespace {

constexpr std::uint8_t kJoinVersion = 2;

std::uint8_t join_version_for(cluster::ClusterVersion version) {
    return version == cluster::kClusterVersion1 ? 1 : kJoinVersion;
}

// A value has one encoding: cluster version 1 is expressed by a message of version 1 only.
template <class Io>
void version_field(Io& io, wire::Like<Io, cluster::ClusterVersion>& version) {
    if (io.version() < kJoinVersion) return;
    io(version);
    if constexpr (Io::kReading) {
        if (version <= cluster::kClusterVersion1) io.fail();
    }
}

template <class T>
Result<T> decode_join_message(std::string_view bytes) {
    const bool is_version_1 = Fields(bytes).take<std::uint8_t>() == 1;
    return decode_spoken<T>(is_version_1 ? 1 : kJoinVersion, bytes, "join");
}

}  // namespace

constexpr JoinAnswer::Kind last_of(JoinAnswer::Kind) {
    return JoinAnswer::Kind::kAccepted;
}
template <class Io>
void fields(Io& io, wire::Like<Io, JoinQuestion>& v) {
    io(v.cluster, v.node, v.boot, v.disk, v.peer_address, v.text_address, v.kafka_address);
    version_field(io, v.max_cluster_version);
}
template <class Io>
void fields(Io& io, wire::Like<Io, JoinAnswer>& v) {
    io(v.kind, v.code, v.cluster, v.text, v.peers);
    version_field(io, v.cluster_version);
}

std::string encode(const JoinQuestion& question) {
    return wire::encode(join_version_for(question.max_cluster_version), question);
}

Result<JoinQuestion> decode_join_question(std::string_view bytes) {
    return decode_join_message<JoinQuestion>(bytes);
}

std::string encode(const JoinAnswer& answer) {
    return wire::encode(join_version_for(answer.cluster_version), answer);
}

Result<JoinAnswer> decode_join_answer(std::string_view bytes) {
    return decode_join_message<JoinAnswer>(bytes);
}

}  // namespace walrus::member

#include "walrus/cluster/member/join_message.h"

#include "walrus/cluster/member/field_codec.h"

namespace walrus::member {

constexpr std::uint8_t kJoinVersion = 1;

constexpr JoinAnswer::Kind last_of(JoinAnswer::Kind) {
    return JoinAnswer::Kind::kAccepted;
}
template <class Io>
void fields(Io& io, wire::Like<Io, JoinQuestion>& v) {
    io(v.cluster, v.node, v.boot, v.disk, v.peer_address, v.text_address, v.kafka_address);
}
template <class Io>
void fields(Io& io, wire::Like<Io, JoinAnswer>& v) {
    io(v.kind, v.code, v.cluster, v.text, v.peers);
}

std::string encode(const JoinQuestion& question) {
    return wire::encode(kJoinVersion, question);
}

Result<JoinQuestion> decode_join_question(std::string_view bytes) {
    return decode_spoken<JoinQuestion>(kJoinVersion, bytes, "join");
}

std::string encode(const JoinAnswer& answer) {
    return wire::encode(kJoinVersion, answer);
}

Result<JoinAnswer> decode_join_answer(std::string_view bytes) {
    return decode_spoken<JoinAnswer>(kJoinVersion, bytes, "join");
}

}  // namespace walrus::member

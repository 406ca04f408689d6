#include "walrus/raft/codec.h"

#include "walrus/base/wire.h"

namespace walrus::raft {

constexpr EntryKind last_of(EntryKind) {
    return EntryKind::kConfChange;
}

// Lists of nodes are counted in 16 bits.
template <class Io>
void fields(Io& io, wire::Like<Io, ConfState>& v) {
    for (auto* ids : {&v.voters, &v.outgoing, &v.learners, &v.next_learners}) {
        auto count = static_cast<std::uint16_t>(ids->size());
        io(count);
        if constexpr (Io::kReading) count > kMaxMembers ? io.fail() : ids->resize(count);
        for (auto& id : *ids) io(id);
    }
    io(v.auto_leave);
    if constexpr (Io::kReading) {
        if (!valid(v)) io.fail();
    }
}
template <class Io>
void fields(Io& io, wire::Like<Io, SnapshotMeta>& v) {
    io(v.index, v.term, v.conf);
}
template <class Io>
void fields(Io& io, wire::Like<Io, Entry>& v) {
    io(v.index, v.term, v.kind, v.data);
}
template <class Io>
void fields(Io& io, wire::Like<Io, HardState>& v) {
    io(v.term, v.vote, v.commit);
}
template <class Io>
void fields(Io& io, wire::Like<Io, VoteRequest>& v) {
    io(v.pre_vote, v.transfer, v.last_index, v.last_term);
}
template <class Io>
void fields(Io& io, wire::Like<Io, VoteReply>& v) {
    io(v.pre_vote, v.granted);
}
template <class Io>
void fields(Io& io, wire::Like<Io, AppendRequest>& v) {
    io(v.prev_index, v.prev_term, v.commit, v.entries);
}
template <class Io>
void fields(Io& io, wire::Like<Io, AppendReply>& v) {
    io(v.accepted, v.match_index, v.rejected_prev, v.hint_index, v.hint_term);
}
template <class Io>
void fields(Io& io, wire::Like<Io, HeartbeatRequest>& v) {
    io(v.commit, v.round);
}
template <class Io>
void fields(Io& io, wire::Like<Io, HeartbeatReply>& v) {
    io(v.round);
}
template <class Io>
void fields(Io& io, wire::Like<Io, SnapshotChunk>& v) {
    io(v.meta, v.offset, v.done, v.data);
}
template <class Io>
void fields(Io& io, wire::Like<Io, SnapshotReply>& v) {
    io(v.snapshot_index, v.next_offset);
}
template <class Io>
void fields(Io& io, wire::Like<Io, ReadRequest>& v) {
    io(v.id);
}
template <class Io>
void fields(Io& io, wire::Like<Io, ReadReply>& v) {
    io(v.id, v.confirmed, v.index);
}
template <class Io>
void fields(Io& io, wire::Like<Io, ProposeRequest>& v) {
    io(v.data);
}
template <class Io>
void fields(Io&, wire::Like<Io, TimeoutNow>&) {}
template <class Io>
void fields(Io& io, wire::Like<Io, Message>& v) {
    io.around(v.body, v.from, v.to, v.term);
}

namespace {

// No group lives long enough to get here; above it, adding one could wrap around.
constexpr std::uint64_t kMaxPosition = std::uint64_t{1} << 62;

Error corrupt(std::string what) {
    return {Errc::kCorruption, "raft codec: " + std::move(what)};
}

Status check_entries(const AppendRequest& body, Term term) {
    if (body.prev_term > term) return corrupt("append: previous term is above the sender's");
    Index index = body.prev_index;
    Term last_term = body.prev_term;
    if (index > kMaxPosition) return corrupt("append: impossible position");
    for (const Entry& entry : body.entries) {
        if (entry.index != ++index) return corrupt("append: entries are not contiguous");
        if (entry.term < last_term || entry.term > term || entry.term == 0) {
            return corrupt("append: term out of order at index " + std::to_string(index));
        }
        last_term = entry.term;
        if (entry.kind != EntryKind::kConfChange) continue;
        WALRUS_RETURN_IF_ERROR(decode_conf_state(as_bytes(entry.data.text())));
    }
    return {};
}

Status check_snapshot(const SnapshotChunk& body, Term term) {
    const bool too_far = body.meta.index > kMaxPosition || body.offset > kMaxPosition;
    if (too_far || body.meta.index == 0 || body.meta.term == 0 || body.meta.term > term) {
        return corrupt("snapshot: impossible position");
    }
    if (!valid(body.meta.conf) || body.meta.conf.voters.empty()) {
        return corrupt("snapshot: invalid configuration");
    }
    return {};
}

}  // namespace

std::string encode(const Message& message) {
    return wire::encode(kCodecVersion, message);
}

std::string encode(const Entry& entry) {
    return wire::encode(kCodecVersion, entry);
}

std::string encode(const HardState& hard_state) {
    return wire::encode(kCodecVersion, hard_state);
}

std::string encode(const SnapshotMeta& meta) {
    return wire::encode(kCodecVersion, meta);
}

std::string encode(const ConfState& conf) {
    return wire::encode(kCodecVersion, conf);
}

Result<Message> decode_message(Bytes bytes) {
    auto message = wire::decode<Message>(kCodecVersion, bytes, "raft message");
    if (message) WALRUS_RETURN_IF_ERROR(validate(*message));
    return message;
}

Result<Entry> decode_entry(Bytes bytes) {
    return wire::decode<Entry>(kCodecVersion, bytes, "raft entry");
}

Result<HardState> decode_hard_state(Bytes bytes) {
    return wire::decode<HardState>(kCodecVersion, bytes, "raft hard state");
}

Result<SnapshotMeta> decode_snapshot_meta(Bytes bytes) {
    return wire::decode<SnapshotMeta>(kCodecVersion, bytes, "raft snapshot metadata");
}

Result<ConfState> decode_conf_state(Bytes bytes) {
    return wire::decode<ConfState>(kCodecVersion, bytes, "raft configuration");
}

Status validate(const Message& message) {
    if (message.from == kNobody || message.to == kNobody || message.from == message.to) {
        return corrupt("message has an invalid sender or recipient");
    }
    if (message.term == 0 || message.term > kMaxPosition) {
        return corrupt("message has an invalid term");
    }
    if (const auto* append = std::get_if<AppendRequest>(&message.body)) {
        return check_entries(*append, message.term);
    }
    if (const auto* chunk = std::get_if<SnapshotChunk>(&message.body)) {
        return check_snapshot(*chunk, message.term);
    }
    return {};
}

}  // namespace walrus::raft

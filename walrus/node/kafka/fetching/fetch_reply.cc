#include "walrus/node/kafka/fetching/fetch_reply.h"

#include <algorithm>
#include <utility>

#include "walrus/base/result.h"
#include "walrus/protocol/kafka/frame.h"

namespace walrus::node::kafka {

using namespace protocol::kafka;

void FetchReply::begin(std::int16_t version, std::int32_t correlation_id, ErrorCode error,
                       std::size_t topics, std::int32_t session_id) {
    version_ = version;
    is_flexible_ = api_of(ApiKey::kFetch).is_flexible(version);
    has_topic_ = false;
    bytes_ = begin_response(ApiKey::kFetch, version, correlation_id);
    records_.clear();
    endpoints_.clear();
    record_bytes_ = 0;
    Writer out = writer();
    const FetchResponse head{
        .throttle_time_ms = throttle_time_ms_, .error = error, .session_id = session_id};
    FetchResponse::fields_before_topics(out, head);
    out.length(topics);
}

void FetchReply::add_topic(const FetchTopic& asked, std::size_t partitions) {
    end_topic();
    has_topic_ = true;
    Writer out = writer();
    FetchTopicResponse::fields_before_partitions(out, asked);
    out.length(partitions);
}

void FetchReply::end_topic() {
    if (has_topic_ && is_flexible_) writer().tags();
}

void FetchReply::add(FetchPart& part, bool is_read_committed) {
    if (part.size_bytes > 0 || part.error != ErrorCode::kNone || !part.aborted.empty() ||
        part.preferred_replica >= 0)
        return encode(part, is_read_committed);
    IdleEncoding& idle = part.idle;
    const IdleEncoding::Key key{{part.log_start_offset, part.high_watermark,
                                 part.last_stable_offset.value_or(part.high_watermark)},
                                part.index,
                                version_,
                                is_read_committed};
    if (idle.key == key) {
        bytes_.append(idle.bytes.data(), idle.size);
        return;
    }
    const std::size_t begin = bytes_.size();
    encode(part, is_read_committed);
    WALRUS_ASSERT(bytes_.size() - begin <= idle.bytes.size());
    idle.key = key;
    idle.size = static_cast<std::uint8_t>(bytes_.copy(idle.bytes.data(), idle.bytes.size(), begin));
}

void FetchReply::encode(FetchPart& part, bool is_read_committed) {
    Writer out = writer();
    FetchPartitionResponse head{
        .index = part.index,
        .error = part.error,
        .high_watermark = part.high_watermark,
        .last_stable_offset = part.last_stable_offset.value_or(part.high_watermark),
        .log_start_offset = part.log_start_offset,
        .preferred_read_replica = part.preferred_replica};
    if (!part.aborted.empty() || (is_read_committed && part.error == ErrorCode::kNone)) {
        // One that reaches over several reads was told by each, the soonest beginning first.
        // The transactions that a restore has aborted share the offset of their missing markers.
        const auto identity = [](const records::AbortedRange& range) {
            return std::pair(range.marker, range.producer);
        };
        std::ranges::stable_sort(part.aborted, {}, identity);
        part.aborted.erase(std::ranges::unique(part.aborted, {}, identity).begin(),
                           part.aborted.end());
        std::ranges::sort(part.aborted, {}, &records::AbortedRange::first);
        std::vector<AbortedTransaction> aborted;
        for (const records::AbortedRange& range : part.aborted)
            aborted.push_back({static_cast<std::int64_t>(range.producer),
                               static_cast<std::int64_t>(range.first.value)});
        head.aborted_transactions = std::move(aborted);
    }
    FetchPartitionResponse::fields_before_records(out, head);
    out.length(part.size_bytes);
    if (part.size_bytes > 0 && records_.size() >= kFewParts && part.size_bytes < kSmallBytes) {
        for (const Bytes piece : part.pieces) bytes_ += as_text(piece);
        part.owner.reset();
    } else if (part.size_bytes > 0) {
        record_bytes_ += part.size_bytes;
        records_.push_back({bytes_.size(), std::move(part.pieces), std::move(part.owner)});
    }
    constexpr std::int16_t kFirstVersionWithHints = 16;  // KIP-951
    constexpr std::uint32_t kCurrentLeaderTag = 1;
    const auto leader = std::exchange(part.leader, nullptr);
    const bool has_hint =
        leader != nullptr && part.error != ErrorCode::kNone && version_ >= kFirstVersionWithHints;
    const LeaderHint hint = has_hint ? hint_leader(*leader, listener_, endpoints_) : LeaderHint();
    if (is_flexible_) out.optional_tag(hint.id >= 0, kCurrentLeaderTag, hint);
}

net::Reply FetchReply::finish() {
    end_topic();
    if (is_flexible_) writer().optional_tag(!endpoints_.empty(), 0, endpoints_);
    // The frame's length, which stands first, does not count itself.
    std::string length;
    Writer(length, 0,
           false)(static_cast<std::int32_t>(bytes_.size() - sizeof(std::int32_t) + record_bytes_));
    bytes_.replace(0, length.size(), length);

    net::Reply reply;
    if (records_.empty()) {
        reply.head = std::move(bytes_);
        return reply;
    }
    const auto envelope = std::make_shared<const std::string>(std::move(bytes_));
    const Bytes bytes = as_bytes(*envelope);
    std::size_t sent = 0;
    std::size_t pieces = 1;
    for (const Records& records : records_) pieces += 1 + records.pieces.size();
    reply.pieces.reserve(pieces);
    reply.owners.reserve(records_.size() + 2);  // With the envelope and the memory lease.
    for (Records& records : records_) {
        reply.pieces.push_back(bytes.subspan(sent, records.end - sent));
        sent = records.end;
        reply.pieces.insert(reply.pieces.end(), records.pieces.begin(), records.pieces.end());
        reply.owners.push_back(std::move(records.owner));
    }
    if (sent < bytes.size()) reply.pieces.push_back(bytes.subspan(sent));
    reply.owners.push_back(envelope);
    records_.clear();
    return reply;
}

}  // namespace walrus::node::kafka

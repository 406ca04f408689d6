#include "walrus/client/cli/shared_cursors.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <array>

#include "walrus/base/clock.h"
#include "walrus/client/cli/admin_http.h"
#include "walrus/client/cli/print.h"
#include "walrus/client/connection_settings.h"
#include "walrus/http/url.h"
#include "walrus/protocol/frame_decoder.h"
#include "walrus/protocol/text_codec.h"

namespace walrus::client {
namespace {

constexpr std::int64_t kUnderWay = 256;  // Reads; their commits are shared.
constexpr std::size_t kMaxReplyBytes = 256 << 20;

Error unexpected(const Context& context) {
    return {Errc::kIo,
            context.admin_address + ": unexpected response from the admin API to GET /v1/groups"};
}

// Moves the cursor forward to `offset`, which is safe to repeat.  Returns false if the broker is
// too old for that, or if the principal may only read the topic.
Result<bool> advance_cursor(const Context& context, const std::string& topic, std::int64_t offset) {
    constexpr int kAdvanceRetryMs = 100;
    const std::string path =
        fmt::format("/v1/topics/{}/advance-cursor?to={}", http::uri_encode(topic), offset);
    const std::uint64_t deadline_ns = TcpStream::deadline_ns(context.timeout_ms);
    while (true) {
        const auto response = context.post(path);
        if (!response && response.error().code == Errc::kFenced) return false;
        if (!response) return response.error();
        if (response->status < 500) return response->status == 200;
        if (system_clock().monotonic_ns() >= deadline_ns)
            return Error{Errc::kTimeout, fmt::format("{} failed with HTTP status {}: {}", path,
                                                     response->status, response->body)};
        ::poll(nullptr, 0, kAdvanceRetryMs);
    }
}

// Takes so many records and throws them away.
Status read_past(const Context& context, const std::string& topic, std::int64_t count) {
    const auto address = parse_address(context.text_address, kDefaultTextPort);
    if (!address) return address.error();
    const auto settings = context.connection();
    if (!settings) return settings.error();
    auto stream = open_stream(*address, *settings, context.timeout_ms);
    if (!stream) return std::move(stream).error();
    const std::string command =
        protocol::encode_text_request({.command = protocol::TextCommand::kGet, .topic = topic});
    protocol::FrameDecoder decoder(protocol::LengthOrder::kLittleEndian, kMaxReplyBytes);
    std::vector<std::byte> room(64 << 10);
    std::int64_t sent = 0;
    for (std::int64_t answered = 0; answered < count;) {
        const std::uint64_t deadline = TcpStream::deadline_ns(context.timeout_ms);
        for (; sent < std::min(count, answered + kUnderWay); ++sent)
            WALRUS_RETURN_IF_ERROR(stream->send_all(as_bytes(command), deadline));
        const auto got = stream->receive(room, deadline);
        if (!got) return got.error();
        if (*got == 0) return Error{Errc::kClosed, "the broker closed the connection"};
        decoder.feed(Bytes(room).first(*got));
        for (auto frame = decoder.next(); !frame || *frame; frame = decoder.next()) {
            if (!frame) return frame.error();
            const protocol::TextReply reply = protocol::parse_text_reply(**frame);
            if (reply.kind == protocol::TextReplyKind::kEmpty)
                return Error{Errc::kIo, "topic " + topic +
                                            ": cannot restore the shared cursor, because GET "
                                            "returned fewer records than the backup contains"};
            ++answered;
        }
    }
    return {};
}

}  // namespace

Result<std::vector<backup::SharedCursor>> read_shared_cursors(const Context& context) {
    const auto answer = context.get("/v1/groups?group=");  // The cursors form the group "".
    if (!answer) return answer.error();
    const Json json = Json::parse(answer->body, nullptr, false);
    if (answer->status != 200 && json.is_object() && json.contains("error") &&
        json["error"].is_string())
        return Error{Errc::kIo, context.admin_address + ": " + json["error"].get<std::string>()};
    const Json* const groups =
        json.is_object() && json.contains("groups") ? &json["groups"] : &json;
    if (answer->status != 200 || !groups->is_array()) return unexpected(context);
    std::vector<backup::SharedCursor> cursors;
    for (const Json& group : *groups) {
        if (!group.is_object() || !group.value("is_shared_cursor", false)) continue;
        for (const Json& at : group.value("offsets", Json::array())) {
            if (!at.is_object() || !at.contains("topic") || !at["topic"].is_string() ||
                !at.contains("offset") || !at["offset"].is_number_integer())
                return unexpected(context);
            cursors.push_back({at["topic"].get<std::string>(), at["offset"].get<std::int64_t>()});
        }
    }
    std::ranges::sort(cursors, {}, &backup::SharedCursor::topic);
    return cursors;
}

Status check_cursor_doors(const Context& context) {
    const auto told = read_shared_cursors(context);
    const auto client = context.connect_text();
    if (told && client) return {};
    const Error& error = told ? client.error() : told.error();
    return Error{error.code, error.message +
                                 "; restoring the backup's shared cursors requires --admin and "
                                 "--addr, or pass --without-cursors to skip them"};
}

Status move_shared_cursors(const Context& context, const backup::Store& store,
                           const backup::Manifest& manifest) {
    const auto present = read_shared_cursors(context);
    if (!present) return present.error();
    for (const backup::SharedCursor& cursor : manifest.cursors) {
        const backup::Topic* const topic = backup::find_topic(manifest.topics, cursor.topic);
        if (topic == nullptr || topic->partitions.empty()) continue;
        std::int64_t next = topic->partitions.front().start_offset;
        const auto found = std::ranges::find(*present, cursor.topic, &backup::SharedCursor::topic);
        if (found != present->end()) next = std::max(next, found->offset);
        const std::int64_t end = std::min(cursor.offset, topic->partitions.front().end_offset);
        const auto has_advanced = advance_cursor(context, cursor.topic, end);
        if (!has_advanced) return has_advanced.error();
        if (*has_advanced) continue;
        const auto count = store.count_records(topic->partitions.front(), next, end);
        if (!count) return count.error();
        if (*count > 0) WALRUS_RETURN_IF_ERROR(read_past(context, cursor.topic, *count));
    }
    return {};
}

}  // namespace walrus::client

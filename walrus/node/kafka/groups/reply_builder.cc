#include "walrus/node/kafka/groups/reply_builder.h"

#include <utility>

#include "walrus/base/big_endian.h"

namespace walrus::node::kafka {

ReplyBuilder::ReplyBuilder(protocol::kafka::ApiKey key, std::int16_t version)
    : key_(key),
      is_flexible_(protocol::kafka::api_of(key).is_flexible(version)),
      writer_(text_, version, is_flexible_) {}

void ReplyBuilder::write_bytes(const broker::SharedBytes& prefix, std::string_view rest) {
    writer_.length((prefix == nullptr ? 0 : prefix->size()) + rest.size());
    if (prefix != nullptr) write_shared(prefix);
    text_ += rest;
}

void ReplyBuilder::write_shared(const broker::SharedBytes& bytes) {
    constexpr std::size_t kMinSharedBytes = 2 << 10;
    if (bytes->size() < kMinSharedBytes) {
        text_ += *bytes;
        return;
    }
    end_piece();
    add_piece(bytes);
}

void ReplyBuilder::append(ReplyBuilder& other) {
    if (!other.reply_.pieces.empty()) end_piece();
    const net::Reply moved = std::exchange(other.reply_, {});
    reply_.pieces.insert(reply_.pieces.end(), moved.pieces.begin(), moved.pieces.end());
    reply_.owners.insert(reply_.owners.end(), moved.owners.begin(), moved.owners.end());
    piece_bytes_ += std::exchange(other.piece_bytes_, 0);
    text_ += std::exchange(other.text_, {});
}

void ReplyBuilder::send(Call& call) {
    std::string& head = reply_.head;
    head = protocol::kafka::begin_response(key_, call.version, call.correlation_id);
    const auto frame_bytes =
        static_cast<std::int32_t>(head.size() - sizeof(std::int32_t) + size_bytes());
    store_be(reinterpret_cast<std::byte*>(head.data()), frame_bytes);
    if (reply_.pieces.empty())
        head += text_;
    else
        end_piece();
    call.send(key_, std::move(reply_));
}

void ReplyBuilder::end_piece() {
    if (!text_.empty()) add_piece(std::make_shared<const std::string>(std::exchange(text_, {})));
}

void ReplyBuilder::add_piece(const broker::SharedBytes& bytes) {
    reply_.pieces.push_back(as_bytes(*bytes));
    reply_.owners.push_back(bytes);
    piece_bytes_ += bytes->size();
}

}  // namespace walrus::node::kafka

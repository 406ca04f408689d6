// ReplyBuilder: encodes a large response piece by piece.
//
// Encoded bytes are never copied again, and bytes that many elements have in common are referenced
// instead of repeated.  A response can therefore be built over several event-loop iterations, and a
// group's topic list costs the same for a thousand members as for one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>

#include "walrus/node/kafka/context.h"
#include "walrus/protocol/kafka/wire.h"

namespace walrus::node::kafka {

// Used by one thread at a time.
class ReplyBuilder {
public:
    ReplyBuilder(protocol::kafka::ApiKey key, std::int16_t version);
    ReplyBuilder(const ReplyBuilder&) = delete;
    ReplyBuilder& operator=(const ReplyBuilder&) = delete;
    ~ReplyBuilder() = default;

    // Encodes a value of the protocol.
    void write(const auto& value) {
        writer_(value);
        if (text_.size() >= kPieceBytes) end_piece();
    }
    // Encodes a structure, but calls `write_field` in place of encoding its member `field`.
    template <class Structure, class Field, class WriteField>
    void write_replacing(const Structure& value, const Field& field,
                         const WriteField& write_field) {
        Replacing<Field, WriteField> io{writer_, field, write_field};
        Structure::fields(io, value);
        if (is_flexible_) writer_.tags();
        if (text_.size() >= kPieceBytes) end_piece();
    }
    // Encodes the length of an array whose elements follow.
    void write_length(std::size_t count) { writer_.length(count); }
    // Encodes a field of bytes that consists of `prefix`, unless it is null, and `rest`.
    void write_bytes(const broker::SharedBytes& prefix, std::string_view rest);
    // Returns the encoding of a value, for write_shared().
    broker::SharedBytes encode(const auto& value) const {
        std::string bytes;
        protocol::kafka::Writer(bytes, writer_.version(), is_flexible_)(value);
        return std::make_shared<const std::string>(std::move(bytes));
    }
    // Adds encoded bytes, and copies them only if they are few.
    void write_shared(const broker::SharedBytes& bytes);
    // Moves everything that `other` has encoded to the end of this builder.
    void append(ReplyBuilder& other);

    std::size_t size_bytes() const { return piece_bytes_ + text_.size(); }
    // Sends what has been encoded as the body of the response to `call`.
    void send(Call& call);

private:
    static constexpr std::size_t kPieceBytes = 128 << 10;

    // Takes the place of the Writer in a structure's fields().
    template <class Field, class WriteField>
    struct Replacing {
        protocol::kafka::Writer& writer;
        const Field& field;
        const WriteField& write_field;

        std::int16_t version() const { return writer.version(); }
        void nullable(const std::string& value) { writer.nullable(value); }
        void operator()(const auto&... values) { (write(values), ...); }
        template <class Value>
        void write(const Value& value) {
            if constexpr (std::is_same_v<Value, Field>) {
                if (&value == &field) return write_field();
            }
            writer(value);
        }
    };

    // Turns `text_` into a piece.
    void end_piece();
    void add_piece(const broker::SharedBytes& bytes);

    const protocol::kafka::ApiKey key_;
    const bool is_flexible_;
    net::Reply reply_;
    std::size_t piece_bytes_ = 0;
    std::string text_;  // Follows the pieces.
    protocol::kafka::Writer writer_;
};

}  // namespace walrus::node::kafka

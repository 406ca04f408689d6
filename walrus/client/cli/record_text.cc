#include "walrus/client/cli/record_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>

#include "walrus/client/cli/json_text.h"
#include "walrus/protocol/base64.h"
#include "walrus/protocol/utf8.h"

namespace walrus::client {
namespace {

constexpr std::string_view kTokens = "tpoTkKsSRh%";

Error refuse(std::string message) {
    return {Errc::kInvalidArgument, std::move(message)};
}

// One escape, `text` beginning behind the backslash; takes it off.
Result<char> take_escape(std::string_view& text) {
    if (text.empty()) return refuse("incomplete escape sequence: the text ends with a backslash");
    const char kind = text[0];
    text.remove_prefix(1);
    switch (kind) {
        case 'n': return '\n';
        case 'r': return '\r';
        case 't': return '\t';
        case '0': return '\0';
        case '\\': return '\\';
        case 'x': {
            unsigned value = 0;
            const std::string_view digits = text.substr(0, 2);
            const auto [stop, error] =
                std::from_chars(digits.data(), digits.data() + digits.size(), value, 16);
            if (error != std::errc{} || stop != digits.data() + 2)
                return refuse("\\x needs two hexadecimal digits");
            text.remove_prefix(2);
            return static_cast<char>(value);
        }
        default:
            return refuse(std::string("\\") + kind +
                          " is not a valid escape sequence (valid: \\n \\r \\t \\0 \\\\ \\xHH)");
    }
}

std::string length_text(const std::optional<std::string_view>& bytes) {
    return bytes ? std::to_string(bytes->size()) : "-1";
}

std::string length_bytes(const std::optional<std::string_view>& bytes) {
    const auto length = bytes ? static_cast<std::uint32_t>(bytes->size()) : 0xFFFF'FFFFU;
    std::string big_endian;
    for (int shift = 24; shift >= 0; shift -= 8)
        big_endian.push_back(static_cast<char>(length >> shift & 0xFF));
    return big_endian;
}

std::string headers_text(const IncomingRecord& record) {
    std::string text;
    for (const auto& [name, value] : record.headers) {
        if (!text.empty()) text.push_back(',');
        text.append(name).push_back('=');
        text.append(value.value_or(""));
    }
    return text;
}

void append_token(char token, const IncomingRecord& record, std::string& out) {
    switch (token) {
        case 't': out += record.topic; return;
        case 'p': out += std::to_string(record.partition); return;
        case 'o': out += std::to_string(record.offset); return;
        case 'T': out += std::to_string(record.timestamp_ms.value_or(-1)); return;
        case 'k': out += record.key.value_or(""); return;
        case 'K': out += length_text(record.key); return;
        case 's': out += record.value.value_or(""); return;
        case 'S': out += length_text(record.value); return;
        case 'R': out += length_bytes(record.value); return;
        case 'h': out += headers_text(record); return;
        default: out.push_back('%'); return;
    }
}

using JsonMembers = std::vector<JsonMember>;

std::optional<std::string_view> find(const JsonMembers& members, std::string_view name) {
    const auto found = std::ranges::find(members, name, &JsonMember::name);
    return found == members.end() ? std::nullopt : std::optional(found->value);
}

// Fails if the value of a member would be lost because the member is repeated or not in `known`.
Status check_fields(const JsonMembers& members, std::initializer_list<std::string_view> known,
                    bool ignore_unknown) {
    std::set<std::string_view> seen;
    for (const JsonMember& member : members) {
        std::string_view name = member.name;
        if (name == "key_base64" || name == "value_base64") name = name.substr(0, name.find('_'));
        if (std::ranges::find(known, name) != known.end()) {
            if (!seen.insert(name).second)
                return refuse(fmt::format("the field \"{}\" is given twice", name));
        } else if (!ignore_unknown) {
            return refuse(
                fmt::format("unknown field \"{}\"; omit -i jsonl to store each whole line as a "
                            "record value, or pass --ignore-unknown-fields to discard such fields",
                            name));
        }
    }
    return {};
}

bool is_string(std::string_view json) {
    return json.starts_with('"');
}

// {"value": {"a": 1}}: the record is the document, as it is written.
std::optional<std::string> plain_bytes(std::string_view json) {
    if (json == "null") return std::nullopt;
    return is_string(json) ? json_string(json) : std::string(json);
}

// Takes "name" or "name_base64" out of an object.  `found` tells whether there was one.
Result<std::optional<std::string>> take_bytes(const JsonMembers& members, const std::string& name,
                                              bool& found) {
    const std::string encoded_name = name + "_base64";
    const auto encoded = find(members, encoded_name);
    const auto plain = find(members, name);
    found = encoded || plain;
    if (encoded) {
        if (!is_string(*encoded)) return refuse("\"" + encoded_name + "\" must be a string");
        auto bytes = protocol::base64_decode(json_string(*encoded));
        if (!bytes) return refuse("\"" + encoded_name + "\" is not valid base64");
        return bytes;
    }
    return plain ? plain_bytes(*plain) : std::nullopt;
}

Status take_headers(const JsonMembers& members, bool ignore_unknown,
                    std::vector<RecordHeader>& headers) {
    const auto given = find(members, "headers");
    if (!given || given == "null") return {};
    if (given->starts_with('{')) {
        for (const JsonMember& header : json_members(*given))
            headers.emplace_back(header.name, plain_bytes(header.value));
        return {};
    }
    if (!given->starts_with('[')) return refuse("\"headers\" must be an object or a list");
    for (const std::string_view header : json_elements(*given)) {
        const JsonMembers parts = header.starts_with('{') ? json_members(header) : JsonMembers{};
        WALRUS_RETURN_IF_ERROR(check_fields(parts, {"key", "value"}, ignore_unknown));
        bool found = false;
        auto key = take_bytes(parts, "key", found);
        if (!key) return std::move(key).error();
        if (!found)
            return refuse("an element of \"headers\" must be {\"key\": ..., \"value\": ...}");
        const auto plain_key = find(parts, "key");
        if (!*key || (plain_key && !is_string(*plain_key)))
            return refuse("a header's \"key\" must be a string");
        auto value = take_bytes(parts, "value", found);
        if (!value) return std::move(value).error();
        headers.emplace_back(**std::move(key), *std::move(value));
    }
    return {};
}

// An integer that may be absent.
Result<std::optional<std::int64_t>> take_integer(const JsonMembers& members, const char* name) {
    const auto found = find(members, name);
    if (!found || found == "null") return std::optional<std::int64_t>{};
    std::int64_t value = 0;
    const char* const end = found->data() + found->size();
    const auto [stop, error] = std::from_chars(found->data(), end, value);
    if (error != std::errc{} || stop != end)
        return refuse(std::string("\"") + name + "\" must be an integer");
    return std::optional(value);
}

}  // namespace

Result<RecordFormat> RecordFormat::parse(std::string_view text) {
    RecordFormat format;
    const auto literal = [&format](char c) {
        auto& pieces = format.pieces_;
        if (pieces.empty() || pieces.back().token != 0) pieces.push_back({0, ""});
        pieces.back().literal.push_back(c);
    };
    while (!text.empty()) {
        const char c = text[0];
        text.remove_prefix(1);
        if (c == '\\') {
            const auto escaped = take_escape(text);
            if (!escaped) return escaped.error();
            literal(*escaped);
        } else if (c != '%') {
            literal(c);
        } else if (text.empty() || kTokens.find(text[0]) == std::string_view::npos) {
            return refuse("format: %" + std::string(text.substr(0, 1)) +
                          " is not a valid token (valid: %t %p %o %T %k %K %s %S %R %h %%)");
        } else {
            format.pieces_.push_back({text[0], ""});
            text.remove_prefix(1);
        }
    }
    return format;
}

void RecordFormat::append(const IncomingRecord& record, std::string& out) const {
    for (const Piece& piece : pieces_) {
        if (piece.token == 0)
            out += piece.literal;
        else
            append_token(piece.token, record, out);
    }
}

void add_bytes(Json& json, const std::string& name, const std::optional<std::string_view>& bytes) {
    if (!bytes)
        json[name] = nullptr;
    else if (protocol::is_utf8(*bytes))
        json[name] = *bytes;
    else
        json[name + "_base64"] = protocol::base64_encode(*bytes);
}

Json record_json(const IncomingRecord& record) {
    Json json = {{"topic", record.topic},
                 {"partition", record.partition},
                 {"offset", record.offset},
                 {"timestamp_ms", nullptr}};
    if (record.timestamp_ms) json["timestamp_ms"] = *record.timestamp_ms;
    add_bytes(json, "key", record.key);
    add_bytes(json, "value", record.value);
    json["headers"] = Json::array();
    for (const auto& [name, value] : record.headers) {
        Json header = Json::object();
        add_bytes(header, "key", name);
        add_bytes(header, "value", value);
        json["headers"].push_back(std::move(header));
    }
    return json;
}

Result<OutgoingRecord> parse_line(std::string_view line, const RecordDefaults& defaults) {
    OutgoingRecord record{
        .key = defaults.key, .headers = defaults.headers, .partition = defaults.partition};
    if (defaults.key_delimiter) {
        const std::size_t at = line.find(*defaults.key_delimiter);
        if (at == std::string_view::npos)
            return refuse("the line does not contain the key delimiter \"" +
                          *defaults.key_delimiter + "\"");
        record.key = line.substr(0, at);
        line.remove_prefix(at + defaults.key_delimiter->size());
    }
    record.value = line;
    return record;
}

Result<OutgoingRecord> parse_json_record(std::string_view line, const RecordDefaults& defaults,
                                         bool keep_partition) {
    if (!is_json(line))
        return refuse(
            "the line is not valid JSON; -i jsonl expects one complete JSON object per line");
    const std::size_t begin = line.find_first_not_of(" \t\r\n\xEF\xBB\xBF");
    if (line[begin] != '{') return refuse("the line is not a JSON object");
    const JsonMembers json = json_members(line);
    WALRUS_RETURN_IF_ERROR(check_fields(
        json, {"key", "value", "headers", "timestamp_ms", "partition", "topic", "offset"},
        defaults.ignore_unknown_fields));
    OutgoingRecord record{.headers = defaults.headers, .partition = defaults.partition};
    bool found = false;
    auto value = take_bytes(json, "value", found);
    if (!value) return std::move(value).error();
    if (!found) return refuse("the field \"value\" is missing; use null for a tombstone");
    record.value = std::move(*value);
    auto key = take_bytes(json, "key", found);
    if (!key) return std::move(key).error();
    record.key = found ? std::move(*key) : defaults.key;
    WALRUS_RETURN_IF_ERROR(take_headers(json, defaults.ignore_unknown_fields, record.headers));
    const auto timestamp = take_integer(json, "timestamp_ms");
    if (!timestamp) return timestamp.error();
    record.timestamp_ms = *timestamp;
    const auto partition = take_integer(json, "partition");
    if (!partition) return partition.error();
    if (keep_partition && *partition) {
        if (**partition < 0 || **partition > INT32_MAX)
            return refuse("\"partition\" is out of range");
        record.partition = static_cast<std::int32_t>(**partition);
    }
    return record;
}

Result<RecordHeader> parse_header(std::string_view text) {
    const std::size_t equals = text.find('=');
    const std::string_view name = text.substr(0, equals);
    if (name.empty()) return refuse("header \"" + std::string(text) + "\": expected name=value");
    if (equals == std::string_view::npos) return RecordHeader(name, std::nullopt);
    return RecordHeader(name, text.substr(equals + 1));
}

Result<std::string> unescape(std::string_view text) {
    std::string plain;
    while (!text.empty()) {
        const char c = text[0];
        text.remove_prefix(1);
        if (c != '\\') {
            plain.push_back(c);
            continue;
        }
        const auto escaped = take_escape(text);
        if (!escaped) return escaped.error();
        plain.push_back(*escaped);
    }
    return plain;
}

}  // namespace walrus::client

// How the admin server's answers become text.
#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>
#include <utility>

namespace walrus::node {

// With a line's end, for people with curl; what is no UTF-8 is replaced.
inline std::string json_document(const nlohmann::ordered_json& json) {
    constexpr auto kReplace = nlohmann::ordered_json::error_handler_t::replace;
    return json.dump(2, ' ', false, kReplace) + "\n";
}

// Writes a document that is one list, element by element.  A tree of the whole document would be
// many times larger than its text.
class JsonList {
public:
    using Json = nlohmann::ordered_json;

    explicit JsonList(std::string_view name) { open(Json::object(), name); }

    // Adds an element to the innermost open list.
    void add(const Json& element) {
        begin_element();
        append(element);
    }
    // Begins an element that has `fields` and then a list, which the next calls of add() fill.
    void open_element(const Json& fields, std::string_view list_name) {
        begin_element();
        open(fields, list_name);
    }
    // Ends that list, and ends the element with further `fields`.
    void close_element(const Json& fields) {
        indent_ -= 2;
        if (!std::exchange(is_empty_, false)) new_line();
        text_ += ']';
        for (const auto& field : fields.items()) {
            text_ += ',';
            append_key(field.key());
            append(field.value());
        }
        indent_ -= 2;
        new_line();
        text_ += '}';
    }
    // Returns the text since the last call.
    std::string take_part() { return std::exchange(text_, {}); }
    // Ends the document with further `fields`, and returns the rest of its text.
    std::string take(const Json& fields = Json::object()) {
        close_element(fields);
        return take_part() + '\n';
    }

private:
    void open(const Json& fields, std::string_view list_name) {
        text_ += '{';
        indent_ += 2;
        for (const auto& field : fields.items()) {
            append_key(field.key());
            append(field.value());
            text_ += ',';
        }
        append_key(list_name);
        text_ += '[';
        indent_ += 2;
        is_empty_ = true;
    }
    void begin_element() {
        if (!std::exchange(is_empty_, false)) text_ += ',';
        new_line();
    }
    void new_line() { text_.append(1, '\n').append(indent_, ' '); }
    void append_key(std::string_view key) {
        new_line();
        text_.append(1, '"').append(key).append("\": ");
    }
    void append(const Json& value) {
        for (const char c : value.dump(2, ' ', false, Json::error_handler_t::replace))
            c == '\n' ? new_line() : text_.push_back(c);
    }

    std::string text_;
    std::size_t indent_ = 0;
    bool is_empty_ = true;  // The innermost open list has no element yet.
};

}  // namespace walrus::node

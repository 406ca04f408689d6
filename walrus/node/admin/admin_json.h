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

// A document that is one list, written element by element: a tree of all of it would be many times
// larger than its text.
class JsonList {
public:
    explicit JsonList(std::string_view name) : text_("{\n  \"" + std::string(name) + "\": [") {}

    void add(const nlohmann::ordered_json& element) {
        constexpr auto kReplace = nlohmann::ordered_json::error_handler_t::replace;
        constexpr std::string_view kNewLine = "\n    ";
        text_.append(std::exchange(is_empty_, false) ? "" : ",").append(kNewLine);
        for (const char c : element.dump(2, ' ', false, kReplace))
            c == '\n' ? text_.append(kNewLine) : text_.append(1, c);
    }
    std::string take() { return std::move(text_.append(is_empty_ ? "]\n}\n" : "\n  ]\n}\n")); }

private:
    std::string text_;
    bool is_empty_ = true;
};

}  // namespace walrus::node

// One list of keys for writing and reading an object, as walrus/base/wire.h has it for bytes:
//
//   WALRUS_JSON_KEYS(Point) {
//       io("x", v.x);
//       io.later("z", v.z);  // Older documents lack it, which leaves it at its default.
//   }
#pragma once

#include <nlohmann/json.hpp>

#include "harness/scenario/names.h"

namespace walrus::harness {

struct JsonOut {
    nlohmann::json& object;
    bool has(const char*) const { return true; }
    void operator()(const char* key, const auto& value) { object[key] = value; }
    void later(const char* key, const auto& value, bool is_written = true) {
        if (is_written) object[key] = value;
    }
    void optional(const char* key, const auto& value) {
        if (value) object[key] = *value;
    }
    JsonOut inside(const char* key) { return {object[key] = nlohmann::json::object()}; }
};

struct JsonIn {
    const nlohmann::json& object;
    bool has(const char* key) const { return object.contains(key); }
    void operator()(const char* key, auto& value) { object.at(key).get_to(value); }
    void later(const char* key, auto& value, bool = true) {
        if (has(key)) (*this)(key, value);
    }
    void optional(const char* key, auto& value) {
        if (has(key)) (*this)(key, value.emplace());
    }
    JsonIn inside(const char* key) const { return {object.at(key)}; }
};

// An enumerator by its name.  An unknown name throws nlohmann::json::exception.
void named(JsonOut io, const char* key, auto value, const auto& /*all*/, auto name_of) {
    io(key, name_of(value));
}
void named(JsonIn io, const char* key, auto& value, const auto& all, auto name_of) {
    const std::string name = io.object.at(key);
    const auto* found = find_named(all, name_of, name);
    if (found == nullptr)
        throw nlohmann::json::other_error::create(599, "unknown value \"" + name + "\"",
                                                  &io.object);
    value = *found;
}

}  // namespace walrus::harness

#define WALRUS_JSON_KEYS(Type)                            \
    static void keys_of_##Type(auto io, auto& v);         \
    void to_json(nlohmann::json& to, const Type& v) {     \
        keys_of_##Type(JsonOut{to}, v);                   \
    }                                                     \
    void from_json(const nlohmann::json& from, Type& v) { \
        keys_of_##Type(JsonIn{from}, v);                  \
    }                                                     \
    static void keys_of_##Type(auto io, auto& v)

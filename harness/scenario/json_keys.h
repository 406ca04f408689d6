// One list of keys for writing and reading an object, as walrus/base/wire.h has it for bytes:
//
//   WALRUS_JSON_KEYS(Point) {
//       io("x", v.x);
//       io.later("z", v.z);  // Older documents lack it, which leaves it at its default.
//   }
#pragma once

#include <nlohmann/json.hpp>

namespace walrus::harness {

struct JsonOut {
    nlohmann::json& object;
    bool has(const char*) const { return true; }
    void operator()(const char* key, const auto& value) { object[key] = value; }
    void later(const char* key, const auto& value, bool is_written = true) {
        if (is_written) object[key] = value;
    }
};

struct JsonIn {
    const nlohmann::json& object;
    bool has(const char* key) const { return object.contains(key); }
    void operator()(const char* key, auto& value) { object.at(key).get_to(value); }
    void later(const char* key, auto& value, bool = true) {
        if (has(key)) (*this)(key, value);
    }
};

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

#include "walrus/node/properties/translation.h"

#include <fmt/format.h>

#include <algorithm>

namespace walrus::node::properties {

Translation::Translation(KafkaConfig config, std::span<const Given> native, const Host& host)
    : config_(std::move(config)), host_(host) {
    constexpr std::string_view kOwnPrefix = "walrus.";
    for (const Given& one : native) native_.insert(find_setting(one.name)->name);
    for (const auto& [key, property] : config_.properties) {
        if (!key.starts_with(kOwnPrefix)) continue;
        taken_.insert(key);
        std::string name = key.substr(kOwnPrefix.size());
        std::ranges::replace(name, '.', '_');
        if (const Setting* const setting = find_setting(name); setting != nullptr) {
            native_.insert(setting->name);
            overrides.push_back({name, {property.value}, property.origin});
        } else {
            reject(property,
                   fmt::format("unknown setting {}{}", name, suggestion(name, setting_names())));
        }
    }
}

const Property* Translation::find(const std::string& name) const {
    const auto found = config_.properties.find(property_key(name));
    return found == config_.properties.end() || found->second.value.empty() ? nullptr
                                                                            : &found->second;
}

const Property* Translation::take(std::initializer_list<std::string> names) {
    const Property* first = nullptr;
    for (const std::string& name : names) {
        const Property* const found = find(name);
        if (found == nullptr) continue;
        taken_.insert(property_key(name));
        if (first == nullptr) first = found;
    }
    if (first != nullptr && config_.properties.contains("config.providers") &&
        first->value.find("${") != std::string::npos)
        reject(*first,
               "Walrus has no config.providers; write the value itself, or set a KAFKA_* variable");
    return first;
}

std::string Translation::take_value(std::initializer_list<std::string> names) {
    const Property* const property = take(names);
    return property == nullptr ? "" : property->value;
}

PropertyMap Translation::remaining() const {
    PropertyMap rest = config_.properties;
    for (const std::string& key : taken_) rest.erase(key);
    return rest;
}

void Translation::set(std::string setting, std::string value, const Property& source) {
    given.push_back({std::move(setting), {std::move(value)}, source.origin});
}

void Translation::reject(const Property& property, std::string_view reason) {
    std::string problem = property.origin == property.name
                              ? fmt::format("{}: {}", property.name, reason)
                              : fmt::format("{}: {}: {}", property.origin, property.name, reason);
    if (std::ranges::count(problems, problem) == 0) problems.push_back(std::move(problem));
}

}  // namespace walrus::node::properties

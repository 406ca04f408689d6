// The state of one translation of Kafka's properties into settings.
//
// Each step takes the properties that it understands.  The last step rejects or lists the rest, so
// no property is dropped silently.  No message quotes the value of a property that can be secret.
#pragma once

#include <functional>
#include <set>

#include "walrus/node/config/config.h"
#include "walrus/node/properties/property_map.h"

namespace walrus::node::properties {

// The facts about the host or the container that a translation depends on.
struct Host {
    std::function<std::string()> name;
    std::function<Result<std::string>(const std::string& path)> read;
    std::function<std::set<std::string>(const std::string& directory)> list;
};

// Everything with which Kafka would be started.
struct KafkaConfig {
    PropertyMap properties = {};
    // The passwords that an image passes to `kafka-storage format --add-scram`, by user.
    std::map<std::string, std::string> scram_users = {};
    // The files of private keys that are not in their key store, by the location of that store.
    std::map<std::string, std::string> key_files = {};
    std::vector<std::string> problems = {};  // The variables that could not be converted.
};

class Translation {
public:
    // `native` has the settings that are given under Walrus's own names.
    Translation(KafkaConfig config, std::span<const Given> native, const Host& host);

    // Returns the first of the properties that is set and not empty, or null.  All of them count
    // as understood.
    const Property* take(std::initializer_list<std::string> names);
    // Returns the property if it is set and not empty, or null.  It does not count as understood.
    const Property* find(const std::string& name) const;
    // Returns the value that take() finds, or "".
    std::string take_value(std::initializer_list<std::string> names);
    // Returns the properties that nothing has taken.
    PropertyMap remaining() const;
    bool has_native(std::string_view setting) const { return native_.contains(setting); }
    const KafkaConfig& config() const { return config_; }
    const Host& host() const { return host_; }

    void set(std::string setting, std::string value, const Property& source);
    void reject(const Property& property, std::string_view reason);

    std::vector<Given> given;
    std::vector<Given> overrides;  // The properties walrus.SETTING.
    ImportedConfig imported;
    std::vector<std::string> warnings;
    std::vector<std::string> problems;

private:
    const KafkaConfig config_;
    const Host& host_;
    std::set<std::string> taken_;
    std::set<std::string_view> native_;
};

}  // namespace walrus::node::properties

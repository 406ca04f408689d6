#include "compare/kafka/properties/client_properties.h"

#include <fmt/format.h>

#include <array>
#include <string_view>
#include <utility>

#include "compare/kafka/properties/java_properties.h"
#include "compare/kafka/properties/properties_file.h"
#include "harness/driver/file_descriptor.h"
#include "walrus/client/rdkafka.h"

namespace walrus::compare {
namespace {

using harness::Settings;

// The harness must control these properties.  A transactional.id or a group.instance.id would also
// fence the application that the file belongs to.
constexpr std::array<std::string_view, 7> kReservedProperties = {
    "auto.offset.reset",    "delivery.report.only.error", "enable.auto.offset.store",
    "enable.partition.eof", "group.instance.id",          "statistics.interval.ms",
    "transactional.id"};

Status check_properties(const Settings& properties, const std::string& source) {
    const client::RdConf conf(rd_kafka_conf_new());
    for (const auto& [name, value] : properties) {
        std::array<char, 512> reason{};
        if (rd_kafka_conf_set(conf.get(), name.c_str(), value.c_str(), reason.data(),
                              reason.size()) == RD_KAFKA_CONF_OK) {
            continue;
        }
        return Error{Errc::kInvalidArgument,
                     fmt::format("{}: librdkafka {} rejects the property {}: {}", source,
                                 rd_kafka_version_str(), name, reason.data())};
    }
    return {};
}

// Translates `given` and adds it to `target`, which is a member of `all`.
Status add_properties(Settings given, const std::string& source, Settings& target,
                      ClientProperties& all) {
    auto translated = to_librdkafka(std::move(given), all.ignored);
    if (!translated) {
        return Error{Errc::kInvalidArgument, source + ": " + translated.error().message};
    }
    translated->erase("bootstrap.servers");  // The setting `address` names the cluster.
    if (auto group = translated->extract("group.id"); !group.empty()) {
        all.group_prefix = group.mapped() + "-";
    }
    for (const std::string_view name : kReservedProperties) {
        const auto removed = translated->extract(std::string(name));
        if (!removed.empty() && removed.mapped() != "earliest") all.ignored.emplace_back(name);
    }
    WALRUS_RETURN_IF_ERROR(check_properties(*translated, source));
    for (auto& [name, value] : *translated) target[name] = std::move(value);
    return {};
}

}  // namespace

Result<ClientProperties> read_client_properties(harness::SettingsReader& reader) {
    const std::string path = reader.text("client_file", "");
    Settings common = reader.with_prefix("client.");
    Settings producer = reader.with_prefix("producer.");
    Settings consumer = reader.with_prefix("consumer.");
    ClientProperties all;
    if (!path.empty()) {
        const auto text = harness::read_whole_file(path);
        if (!text) return Error{Errc::kInvalidArgument, text.error().message};
        auto from_file = parse_properties(*text, path);
        if (!from_file) return std::move(from_file).error();
        // A truststore in the file may have its password on the command line.
        if (auto password = common.extract("ssl.truststore.password"); !password.empty()) {
            (*from_file)[password.key()] = password.mapped();
            common.insert(std::move(password));
        }
        WALRUS_RETURN_IF_ERROR(add_properties(std::move(*from_file), path, all.common, all));
    }
    WALRUS_RETURN_IF_ERROR(add_properties(std::move(common), "client properties", all.common, all));
    WALRUS_RETURN_IF_ERROR(
        add_properties(std::move(producer), "producer properties", all.producer, all));
    WALRUS_RETURN_IF_ERROR(
        add_properties(std::move(consumer), "consumer properties", all.consumer, all));
    return all;
}

}  // namespace walrus::compare

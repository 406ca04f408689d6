#include "walrus/client/backup/manifest.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>

#include "walrus/base/crc32c.h"
#include "walrus/base/text.h"
#include "walrus/protocol/access_book.h"
#include "walrus/protocol/base64.h"
#include "walrus/protocol/utf8.h"

namespace walrus::client::backup {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::string_view kMagic = "walrus-backup";
constexpr std::uint32_t kFirstVersion = 1;
// It adds share groups and group configs, which a reader of version 1 would silently ignore.
constexpr std::uint32_t kShareGroupsVersion = 2;
constexpr std::string_view kManifestName = "manifest-";
constexpr std::string_view kRecordsName = "records-";
// Offsets and file positions up to this value can be added without overflow.
constexpr std::int64_t kMaxOffset = std::int64_t{1} << 61;
// A valid manifest nests seven levels.  Copying a JSON value recurses once per level.
constexpr int kMaxJsonDepth = 32;

// --- writing ---

// What users chose need not be UTF-8, which JSON is.
void put_text(Json& json, const std::string& name, const std::string& text) {
    if (protocol::is_utf8(text))
        json[name] = text;
    else
        json[name + "_base64"] = protocol::base64_encode(text);
}

Json to_json(const Piece& piece) {
    Json json = {{"file", piece.file},
                 {"position", piece.position},
                 {"size_bytes", piece.size_bytes},
                 {"base_offset", piece.base_offset},
                 {"end_offset", piece.end_offset},
                 {"crc32c", piece.crc}};
    if (piece.records >= 0) json["records"] = piece.records;
    return json;
}

Json to_json(const Partition& partition) {
    Json json = {{"start_offset", partition.start_offset},
                 {"end_offset", partition.end_offset},
                 {"last_base_offset", partition.last_base_offset},
                 {"last_crc32c", partition.last_crc},
                 {"pieces", Json::array()}};
    for (const Piece& piece : partition.pieces) json["pieces"].push_back(to_json(piece));
    if (partition.open_offsets != 0) json["open_offsets"] = partition.open_offsets;
    if (partition.records >= 0) json["records"] = partition.records;
    return json;
}

Json to_json(const Topic& topic) {
    Json json = Json::object();
    put_text(json, "name", topic.name);
    json["replication_factor"] = topic.replication_factor;
    json["configs"] = Json::object();
    json["partitions"] = Json::array();
    for (const auto& [name, value] : topic.configs) json["configs"][name] = value;
    for (const auto& [name, value] : topic.inherited_configs)
        json["inherited_configs"][name] = value;
    if (!topic.id.empty()) put_text(json, "id", topic.id);
    for (const Partition& partition : topic.partitions)
        json["partitions"].push_back(to_json(partition));
    return json;
}

Json to_json(const Group& group) {
    Json json = Json::object();
    put_text(json, "name", group.name);
    json["offsets"] = Json::array();
    for (const GroupOffset& at : group.offsets) {
        Json offset = Json::object();
        put_text(offset, "topic", at.topic);
        offset["partition"] = at.partition;
        offset["offset"] = at.offset;
        offset["leader_epoch"] = at.leader_epoch;
        put_text(offset, "metadata", at.metadata);
        json["offsets"].push_back(std::move(offset));
    }
    return json;
}

Json share_group_json(const Group& group) {
    Json json = to_json(group);
    for (Json& offset : json["offsets"]) {
        offset.erase("leader_epoch");
        offset.erase("metadata");
    }
    return json;
}

Json to_json(const GroupConfigs& group) {
    Json json = Json::object();
    put_text(json, "name", group.name);
    json["configs"] = Json::object();
    for (const auto& [name, value] : group.configs) json["configs"][name] = value;
    return json;
}

// --- reading ---

// Takes fields; after the first that is missing or of another kind ok() is false, and what it gives
// is empty.
class Fields {
public:
    explicit Fields(bool& ok) : ok_(ok) {}

    template <class T>
    void number(const Json& json, const char* name, T& value) {
        const Json* const field = find(json, name);
        if (field == nullptr || !field->is_number_integer()) return fail();
        if (field->is_number_unsigned()) return fit(field->template get<std::uint64_t>(), value);
        fit(field->template get<std::int64_t>(), value);
    }
    void optional_count(const Json& json, const char* name, std::int64_t& value) {
        if (!json.contains(name)) return;
        number(json, name, value);
        check_range(0, value);
    }
    void configs(const Json& json, const char* name, Configs& all) {
        const Json* const field = find(json, name);
        if (field == nullptr || !field->is_object()) return fail();
        for (const auto& [key, value] : field->items()) {
            if (!value.is_string()) return fail();
            all.emplace_back(key, value.get<std::string>());
        }
    }
    void text(const Json& json, const std::string& name, std::string& value) {
        const Json* field = find(json, name.c_str());
        if (field != nullptr && field->is_string()) {
            value = field->get<std::string>();
            return;
        }
        field = find(json, (name + "_base64").c_str());
        if (field == nullptr || !field->is_string()) return fail();
        const auto decoded = protocol::base64_decode(field->get<std::string>());
        if (!decoded) return fail();
        value = *decoded;
    }
    void flag(const Json& json, const char* name, bool& value) {
        const Json* const field = find(json, name);
        if (field == nullptr || !field->is_boolean()) return fail();
        value = field->get<bool>();
    }
    template <class T>
    void list(const Json& json, const char* name, std::vector<T>& all) {
        const Json* const field = find(json, name);
        if (field == nullptr || !field->is_array()) return fail();
        for (const Json& element : *field) take(element, all.emplace_back());
    }

    void take(const Json& json, Piece& piece) {
        text(json, "file", piece.file);
        number(json, "position", piece.position);
        number(json, "size_bytes", piece.size_bytes);
        number(json, "base_offset", piece.base_offset);
        number(json, "end_offset", piece.end_offset);
        number(json, "crc32c", piece.crc);
        optional_count(json, "records", piece.records);
        // It becomes a path.
        if (records_number(piece.file) == 0) fail();
        check_range(piece.base_offset, piece.end_offset);
        if (std::cmp_greater(std::max(piece.position, piece.size_bytes), kMaxOffset)) fail();
    }
    void take(const Json& json, Partition& partition) {
        number(json, "start_offset", partition.start_offset);
        number(json, "end_offset", partition.end_offset);
        number(json, "last_base_offset", partition.last_base_offset);
        number(json, "last_crc32c", partition.last_crc);
        list(json, "pieces", partition.pieces);
        check_range(partition.start_offset, partition.end_offset);
        optional_count(json, "records", partition.records);
        if (!json.contains("open_offsets")) return;
        number(json, "open_offsets", partition.open_offsets);
        if (partition.open_offsets < 0 || partition.open_offsets > partition.end_offset) fail();
    }
    void take(const Json& json, Topic& topic) {
        text(json, "name", topic.name);
        number(json, "replication_factor", topic.replication_factor);
        list(json, "partitions", topic.partitions);
        if (topic.replication_factor < 1 || topic.replication_factor > INT16_MAX) fail();
        configs(json, "configs", topic.configs);
        if (json.contains("inherited_configs"))
            configs(json, "inherited_configs", topic.inherited_configs);
        if (json.contains("id")) text(json, "id", topic.id);
    }
    void take(const Json& json, GroupOffset& at) {
        text(json, "topic", at.topic);
        number(json, "partition", at.partition);
        number(json, "offset", at.offset);
        number(json, "leader_epoch", at.leader_epoch);
        text(json, "metadata", at.metadata);
    }
    void take(const Json& json, Group& group) {
        text(json, "name", group.name);
        list(json, "offsets", group.offsets);
    }
    void share_groups(const Json& json, std::vector<Group>& all) {
        const Json* const groups = find(json, "share_groups");
        if (groups == nullptr) return;
        if (!groups->is_array()) return fail();
        for (const Json& element : *groups) {
            Group& group = all.emplace_back();
            text(element, "name", group.name);
            const Json* const offsets = find(element, "offsets");
            if (offsets == nullptr || !offsets->is_array()) return fail();
            for (const Json& offset : *offsets) {
                GroupOffset& at = group.offsets.emplace_back();
                text(offset, "topic", at.topic);
                number(offset, "partition", at.partition);
                number(offset, "offset", at.offset);
                check_range(0, at.offset);
            }
        }
    }
    void take(const Json& json, GroupConfigs& group) {
        text(json, "name", group.name);
        configs(json, "configs", group.configs);
    }
    void take(const Json& json, std::string& omission) { text(json, "text", omission); }
    void take(const Json& json, SharedCursor& cursor) {
        text(json, "topic", cursor.topic);
        number(json, "offset", cursor.offset);
    }

private:
    static const Json* find(const Json& json, const char* name) {
        if (!json.is_object()) return nullptr;
        const auto found = json.find(name);
        return found == json.end() ? nullptr : &*found;
    }
    template <class From, class To>
    void fit(From from, To& to) {
        if (!std::in_range<To>(from)) return fail();
        to = static_cast<To>(from);
    }
    void check_range(std::int64_t begin, std::int64_t end) {
        if (begin < 0 || begin > end || end > kMaxOffset) fail();
    }
    void fail() { ok_ = false; }

    bool& ok_;
};

// The word in front of the next space, which is cut off with it.
std::string_view cut_word(std::string_view& line) {
    const std::size_t space = std::min(line.find(' '), line.size());
    const std::string_view word = line.substr(0, space);
    line.remove_prefix(std::min(space + 1, line.size()));
    return word;
}

Error damaged(const std::string& what) {
    return {Errc::kCorruption, "the manifest is corrupt: " + what};
}

// Returns true if the arrays and objects in `json` nest more than kMaxJsonDepth levels.
bool is_nested_too_deeply(std::string_view json) {
    int depth = 0;
    bool in_string = false;
    for (std::size_t i = 0; i < json.size() && depth <= kMaxJsonDepth; ++i) {
        const char c = json[i];
        if (in_string && c == '\\') ++i;
        if (c == '"') in_string = !in_string;
        if (!in_string && (c == '[' || c == '{')) ++depth;
        if (!in_string && (c == ']' || c == '}') && depth > 0) --depth;
    }
    return depth > kMaxJsonDepth;
}

// What the first line promises of the rest.
Result<std::string_view> body_of(std::string_view text) {
    const std::size_t end = text.find('\n');
    if (end == std::string_view::npos) return damaged("its header line is missing");
    std::string_view line = text.substr(0, end);
    const std::string_view body = text.substr(end + 1);
    if (cut_word(line) != kMagic) return damaged("it does not start with \"walrus-backup\"");
    const auto version = parse_number<std::uint32_t>(cut_word(line));
    if (!version) return damaged("its header line has no format version");
    if (*version != kFirstVersion && *version != kShareGroupsVersion)
        return Error{Errc::kUnsupported,
                     fmt::format("the backup has format version {}, but this walrus-cli reads only "
                                 "versions up to {}; use a newer walrus-cli",
                                 *version, kShareGroupsVersion)};
    if (line != fmt::format("{:08x} {}", crc32c(as_bytes(body)), body.size()))
        return damaged("its checksum or length does not match");
    return body;
}

}  // namespace

const Topic* find_topic(const std::vector<Topic>& topics, std::string_view name) {
    const auto found = std::ranges::lower_bound(topics, name, {}, &Topic::name);
    return found == topics.end() || found->name != name ? nullptr : &*found;
}

std::vector<std::string> names_of(const std::vector<Topic>& topics) {
    std::vector<std::string> names;
    names.reserve(topics.size());
    for (const Topic& topic : topics) names.push_back(topic.name);
    return names;
}

const std::string* find_config(const Configs& configs, std::string_view name) {
    const auto found = std::ranges::find(configs, name, &Configs::value_type::first);
    return found == configs.end() ? nullptr : &found->second;
}

const std::string* effective_config(const Topic& topic, std::string_view name) {
    const std::string* const own = find_config(topic.configs, name);
    return own != nullptr ? own : find_config(topic.inherited_configs, name);
}

bool is_compacted(const Topic& topic) {
    const std::string* const policy = effective_config(topic, "cleanup.policy");
    return policy != nullptr && policy->find("compact") != std::string::npos;
}

bool has_acls(const Manifest& manifest) {
    const auto book = protocol::AccessBook::decode(manifest.access);
    return !book || !book->acls.empty();
}

std::vector<std::string> omissions_of(const Manifest& manifest) {
    if (!manifest.omissions.empty() || manifest.has_cursors ||
        std::ranges::none_of(manifest.topics, is_walrus_topic))
        return manifest.omissions;
    return {
        "it was taken without the admin API, so it lacks any shared cursors, users, ACLs and "
        "quotas"};
}

bool is_walrus_topic(const Topic& topic) {
    return effective_config(topic, "walrus.retention.records") != nullptr;
}

std::string encode(const Manifest& manifest) {
    Json json = {{"number", manifest.number}, {"taken_ms", manifest.taken_ms}};
    put_text(json, "cluster_id", manifest.cluster_id);
    json["topics"] = Json::array();
    for (const Topic& topic : manifest.topics) json["topics"].push_back(to_json(topic));
    json["groups"] = Json::array();
    for (const Group& group : manifest.groups) json["groups"].push_back(to_json(group));
    json["has_cursors"] = manifest.has_cursors;
    json["cursors"] = Json::array();
    for (const SharedCursor& cursor : manifest.cursors) {
        Json entry = Json::object();
        put_text(entry, "topic", cursor.topic);
        entry["offset"] = cursor.offset;
        json["cursors"].push_back(std::move(entry));
    }
    if (!manifest.access.empty()) json["access_base64"] = protocol::base64_encode(manifest.access);
    if (manifest.had_authorization) json["authorization"] = true;
    if (manifest.offsets_retention_minutes > 0)
        json["offsets_retention_minutes"] = manifest.offsets_retention_minutes;
    for (const Group& group : manifest.share_groups)
        json["share_groups"].push_back(share_group_json(group));
    for (const GroupConfigs& group : manifest.group_configs)
        json["group_configs"].push_back(to_json(group));
    for (const std::string& omission : manifest.omissions) {
        Json entry = Json::object();
        put_text(entry, "text", omission);
        json["omissions"].push_back(std::move(entry));
    }
    const std::uint32_t version = manifest.share_groups.empty() && manifest.group_configs.empty()
                                      ? kFirstVersion
                                      : kShareGroupsVersion;
    const std::string body = json.dump() + "\n";
    return fmt::format("{} {} {:08x} {}\n", kMagic, version, crc32c(as_bytes(body)), body.size()) +
           body;
}

Result<Manifest> decode(std::string_view text) {
    const auto body = body_of(text);
    if (!body) return body.error();
    if (is_nested_too_deeply(*body)) return damaged("its JSON is nested too deeply");
    const Json json = Json::parse(*body, nullptr, false);
    bool ok = !json.is_discarded();
    Fields fields(ok);
    Manifest manifest;
    fields.number(json, "number", manifest.number);
    fields.number(json, "taken_ms", manifest.taken_ms);
    fields.text(json, "cluster_id", manifest.cluster_id);
    fields.list(json, "topics", manifest.topics);
    fields.list(json, "groups", manifest.groups);
    fields.flag(json, "has_cursors", manifest.has_cursors);
    fields.list(json, "cursors", manifest.cursors);
    if (json.contains("access_base64")) fields.text(json, "access", manifest.access);
    fields.optional_count(json, "offsets_retention_minutes", manifest.offsets_retention_minutes);
    if (json.contains("authorization"))
        fields.flag(json, "authorization", manifest.had_authorization);
    fields.share_groups(json, manifest.share_groups);
    if (json.contains("group_configs")) fields.list(json, "group_configs", manifest.group_configs);
    if (json.contains("omissions")) fields.list(json, "omissions", manifest.omissions);
    if (!ok) return damaged("a field is missing or has an invalid value");
    if (std::ranges::adjacent_find(manifest.topics, std::greater_equal(), &Topic::name) !=
        manifest.topics.end())
        return damaged("its topics are not sorted by name, or a topic is listed twice");
    return manifest;
}

std::string manifest_name(std::uint32_t number) {
    return fmt::format("{}{:06}", kManifestName, number);
}

std::uint32_t manifest_number(std::string_view name) {
    if (!name.starts_with(kManifestName)) return 0;
    const auto number = parse_number<std::uint32_t>(name.substr(kManifestName.size()));
    return number && manifest_name(*number) == name ? *number : 0;
}

std::string records_name(std::uint32_t number, std::uint32_t file) {
    return fmt::format("{}{:06}-{:04}", kRecordsName, number, file);
}

std::uint32_t records_number(std::string_view name) {
    if (!name.starts_with(kRecordsName)) return 0;
    std::string_view rest = name.substr(kRecordsName.size());
    const std::size_t dash = rest.find('-');
    if (dash == std::string_view::npos) return 0;
    const auto number = parse_number<std::uint32_t>(rest.substr(0, dash));
    const auto file = parse_number<std::uint32_t>(rest.substr(dash + 1));
    return number && file && records_name(*number, *file) == name ? *number : 0;
}

}  // namespace walrus::client::backup

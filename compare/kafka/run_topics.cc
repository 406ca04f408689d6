#include "compare/kafka/run_topics.h"

#include <fmt/format.h>

#include <cctype>
#include <filesystem>
#include <set>
#include <utility>

#include "harness/driver/external_cluster.h"
#include "walrus/base/crc32c.h"

namespace walrus::compare {
namespace {

std::string topic_stem(const std::string& prefix, const std::string& directory) {
    std::string name = std::filesystem::path(directory).filename();
    for (char& c : name) {
        const bool is_legal =
            std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_' || c == '.';
        if (!is_legal) c = '_';
    }
    // Kafka allows 249 characters.  The checksum covers the run id if that is cut off.
    constexpr std::size_t kMaxLength = 160;
    if (name.size() > kMaxLength) {
        name = fmt::format("{}-{:08x}", name.substr(0, kMaxLength), crc32c(as_bytes(name)));
    }
    return fmt::format("{}{}-", prefix, name);
}

}  // namespace

RunTopics::RunTopics(KafkaAdmin& admin, const KafkaOptions& options, std::string directory)
    : admin_(admin),
      options_(options),
      directory_(std::move(directory)),
      stem_(topic_stem(options.name_prefix, directory_)) {}

std::string RunTopics::name(std::uint32_t topic) const {
    return fmt::format("{}{:06}", stem_, topic);
}

std::vector<std::string> RunTopics::names() const {
    std::vector<std::string> all;
    all.reserve(count_);
    for (std::uint32_t topic = 0; topic < count_; ++topic) all.push_back(name(topic));
    return all;
}

Status RunTopics::create(std::uint32_t count, const TopicShape& shape) {
    if (count <= count_) return {};
    std::vector<std::string> added;
    for (std::uint32_t topic = count_; topic < count; ++topic) added.push_back(name(topic));
    const auto cluster = admin_.cluster();
    if (!cluster) return cluster.error();
    const std::set<std::string> wanted(added.begin(), added.end());
    for (const client::TopicInfo& topic : cluster->topics) {
        if (!wanted.contains(topic.name)) continue;
        return Error{Errc::kAlreadyExists,
                     fmt::format("cannot create topic '{}': it already exists on {}", topic.name,
                                 options_.address)};
    }
    const auto earlier = harness::recorded_topics(directory_);
    if (!earlier) return earlier.error();
    std::vector<std::string> all = *earlier;
    all.insert(all.end(), added.begin(), added.end());
    WALRUS_RETURN_IF_ERROR(harness::record_topics(directory_, all));
    Status created = make_topics(admin_, options_, added, shape);
    if (created) count_ = count;
    if (!created && created.error().code == Errc::kAlreadyExists) {
        // Another client was faster.  Leaving a topic behind is safer than deleting its topic.
        WALRUS_RETURN_IF_ERROR(harness::record_topics(directory_, *earlier));
    }
    return created;
}

Result<std::vector<std::string>> RunTopics::reserve_groups(std::uint32_t count) {
    auto all = harness::recorded_groups(directory_);
    if (!all || count == 0) return all ? std::vector<std::string>() : all;
    std::vector<std::string> added;
    while (added.size() < count) {
        added.push_back(
            fmt::format("{}{}group-{}", options_.client.group_prefix, stem_, all->size()));
        all->push_back(added.back());
    }
    WALRUS_RETURN_IF_ERROR(harness::record_groups(directory_, *all));
    return added;
}

Status RunTopics::remove_all() {
    const auto topics = harness::recorded_topics(directory_);
    if (!topics) return topics.error();
    const auto groups = harness::recorded_groups(directory_);
    if (!groups) return groups.error();
    // The topics go first, since they take up space and a group may have to wait for its members.
    Status removed = remove_topics(admin_, *topics);
    const Status groups_removed = remove_groups(admin_properties(options_), *groups);
    return removed ? groups_removed : removed;
}

}  // namespace walrus::compare

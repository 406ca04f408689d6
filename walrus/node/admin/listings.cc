#include "walrus/node/admin/listings.h"

#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "walrus/node/admin/admin_json.h"
#include "walrus/node/admin/survey.h"

namespace walrus::node {
namespace {

using Json = nlohmann::ordered_json;
using Figure = std::optional<std::uint64_t>;  // It is empty if the value is unknown.

Json figure_json(const Figure& figure) {
    return figure ? Json(*figure) : Json();
}

void add_figure(Figure& sum, const Figure& part) {
    sum = sum && part ? Figure(*sum + *part) : std::nullopt;
}

Figure high_watermark_of(const std::optional<broker::PartitionEnd>& end) {
    return end ? Figure(end->high_watermark.value) : std::nullopt;
}

Json partition_json(const PartitionRow& row) {
    return {{"partition", row.info.index},
            {"leader", row.info.leader},
            {"leader_epoch", row.info.leader_epoch},
            {"replicas", row.info.replicas},
            {"in_sync", row.info.in_sync},
            {"log_start_offset", row.info.log_start_offset.value},
            {"high_watermark", figure_json(high_watermark_of(row.end))},
            {"log_end_offset", figure_json(high_watermark_of(row.end))},
            {"size_bytes", figure_json(row.end ? row.end->size_bytes : std::nullopt)}};
}

struct TopicTotals {
    Figure records = 0;
    Figure size_bytes = 0;

    void add(const std::optional<broker::PartitionEnd>& end) {
        add_figure(records,
                   end ? Figure(end->high_watermark - std::min(end->log_start, end->high_watermark))
                       : std::nullopt);
        add_figure(size_bytes, end ? end->size_bytes : std::nullopt);
    }
    Json json() const {
        return {{"records", figure_json(records)}, {"size_bytes", figure_json(size_bytes)}};
    }
};

// Writes a list of topics or groups, each of which has a list of rows.
class NestedListing : public AdminPage {
public:
    bool has_next_part() const override { return !is_truncated_ && survey_.has_next_slice(); }
    std::size_t held_bytes() const override { return survey_.held_bytes(); }

protected:
    NestedListing(const AdminSource& source, std::string_view name, std::uint64_t limit)
        : survey_(source), list_(name), rows_left_(limit) {}

    // Prepares for a row of the element `name`.  Returns false if the limit is reached.
    bool begin_row(const std::string& name) {
        if (element_ && *element_ != name) end_element(true);
        is_truncated_ = rows_left_ == 0;
        if (is_truncated_) return false;
        --rows_left_;
        if (!element_) open_element(element_.emplace(name));
        return true;
    }
    std::string take_part() {
        if (has_next_part()) return list_.take_part();
        if (element_) end_element(!is_truncated_);
        return list_.take(is_truncated_ ? Json{{"truncated", true}} : Json::object());
    }
    Survey& survey() { return survey_; }
    JsonList& list() { return list_; }

private:
    virtual void open_element(const std::string& name) = 0;
    // Returns the sums over the rows of the open element.
    virtual Json totals() const = 0;

    void end_element(bool is_complete) {
        Json sums = totals();
        if (!is_complete)
            for (Json& sum : sums) sum = nullptr;
        list_.close_element(sums);
        element_.reset();
    }

    Survey survey_;
    JsonList list_;
    std::optional<std::string> element_;  // The name of the open element.
    std::uint64_t rows_left_;
    bool is_truncated_ = false;
};

class TopicsPage final : public NestedListing {
public:
    TopicsPage(const AdminSource& source, const ListingQuery& query)
        : NestedListing(source, "topics", query.limit) {}

    void prepare(const std::function<void()>& done) override { survey().read_partitions(done); }
    Result<std::string> write() override {
        for (const PartitionRow& row : survey().take_partitions()) {
            if (!begin_row(row.topic)) break;
            list().add(partition_json(row));
            totals_.add(row.end);
        }
        return take_part();
    }

private:
    void open_element(const std::string& name) override {
        list().open_element({{"name", name}}, "partitions");
        totals_ = {};
    }
    Json totals() const override { return totals_.json(); }

    TopicTotals totals_;
};

class GroupsPage final : public NestedListing {
public:
    GroupsPage(const AdminSource& source, const ListingQuery& query)
        : NestedListing(source, "groups", query.limit), group_(query.group) {}

    void prepare(const std::function<void()>& done) override {
        survey().read_offsets(group_, done);
    }
    Result<std::string> write() override {
        if (!survey().is_current())
            return Error{Errc::kClosed,
                         "cannot list committed offsets: this broker cannot reach the controller, "
                         "so its metadata may be outdated; ask another broker, or run `walrus-cli "
                         "cluster status`"};
        if (const Status& status = survey().offsets_status(); !status)
            return Error{Errc::kClosed, "cannot list committed offsets: " + status.error().message};
        for (const OffsetRow& row : survey().take_offsets()) {
            if (!begin_row(row.group)) break;
            const broker::CommittedOffset& committed = row.commit.committed;
            const Figure lag =
                row.end ? Figure(broker::lag(committed.offset, *row.end)) : std::nullopt;
            list().add({{"topic", row.commit.topic},
                        {"partition", row.commit.partition},
                        {"offset", broker::client_offset(committed.offset)},
                        {"commit_time_ms", committed.commit_time_ms},
                        {"high_watermark", figure_json(high_watermark_of(row.end))},
                        {"lag", figure_json(lag)}});
            add_figure(lag_, lag);
        }
        return take_part();
    }

private:
    void open_element(const std::string& name) override {
        list().open_element({{"group", name}, {"is_shared_cursor", name.empty()}}, "offsets");
        lag_ = 0;
    }
    Json totals() const override { return {{"lag", figure_json(lag_)}}; }

    const std::optional<std::string> group_;
    Figure lag_;
};

// It has one part, because the partitions of a topic are limited.
class TopicPage final : public AdminPage {
public:
    TopicPage(const AdminSource& source, std::string topic)
        : broker_(*source.broker), topic_(std::move(topic)) {}

    void prepare(const std::function<void()>& done) override {
        broker_.open_end_reader([this, done](const std::shared_ptr<broker::EndReader>& reader) {
            described_ = broker_.describe(topic_);
            if (!described_) return done();
            ends_.resize(described_->partitions.size());
            if (reader == nullptr) return done();
            std::vector<broker::TopicPartition> places;
            places.reserve(ends_.size());
            for (const broker::PartitionInfo& info : described_->partitions)
                places.push_back({topic_, info.index});
            reader->read(places, [this, done](broker::EndReader::Ends ends) {
                ends_ = std::move(ends);
                done();
            });
        });
    }
    Result<std::string> write() override {
        if (!described_) return described_.error();
        TopicTotals totals;
        Json partitions = Json::array();
        for (std::size_t i = 0; i < ends_.size(); ++i) {
            partitions.push_back(
                partition_json({topic_, std::move(described_->partitions[i]), ends_[i]}));
            totals.add(ends_[i]);
        }
        Json json = {{"name", topic_}};
        json.update(totals.json());
        json["partitions"] = std::move(partitions);
        json["configs"] = Json::object();
        for (const broker::ConfigEntry& entry : described_->spec.configs)
            json["configs"][entry.name] = {{"value", entry.value},
                                           {"is_default", entry.is_default}};
        return json_document(json);
    }

private:
    broker::Broker& broker_;
    const std::string topic_;
    Result<broker::TopicDescription> described_ = broker::TopicDescription();
    broker::EndReader::Ends ends_;
};

}  // namespace

AdminPagePtr topics_page(const AdminSource& source, const ListingQuery& query) {
    return std::make_unique<TopicsPage>(source, query);
}

AdminPagePtr topic_page(const AdminSource& source, std::string topic) {
    return std::make_unique<TopicPage>(source, std::move(topic));
}

AdminPagePtr groups_page(const AdminSource& source, const ListingQuery& query) {
    return std::make_unique<GroupsPage>(source, query);
}

}  // namespace walrus::node

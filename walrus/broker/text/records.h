// ClusterRecords: PUT and GET of the text protocol, from any broker.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/broker/core.h"
#include "walrus/broker/partition/partition_view.h"
#include "walrus/broker/text/put_queue.h"
#include "walrus/broker/text/record_service.h"
#include "walrus/broker/text/shared_cursor.h"

namespace walrus::broker {

// On the loop.  `core`, `offsets` and the partitions outlive it.
class ClusterRecords final : public RecordService {
public:
    ClusterRecords(MainCore& core, OffsetStore& offsets, FindPartition find);

    void put(std::string_view topic, Bytes value, StatusCallback done) override;
    void get(std::string_view topic, RecordCallback done) override;

    // Serves a GET of a partition that this broker leads.
    void get_here(cluster::TopicId topic, RecordCallback done);
    void topic_changed(cluster::TopicId topic);
    void close();

private:
    struct Getting;
    using Known = std::function<void(Result<cluster::TopicId>)>;

    // Finds the topic, also one that was made on another node a moment ago.
    void with_topic(std::string_view name, Known done);
    const cluster::Topic* find(std::string_view name) const;
    PutQueue* queue_of(cluster::TopicId topic);
    void give_producer(bool fresh, std::function<void(Result<cluster::ProducerId>)> done);

    void try_get(const std::shared_ptr<Getting>& getting);
    void on_got(const std::shared_ptr<Getting>& getting, Result<std::optional<std::string>> record);
    void finish(const std::shared_ptr<Getting>& getting, Result<std::optional<std::string>> record);

    MainCore& core_;
    const FindPartition find_partition_;
    SharedCursors cursors_;
    std::map<cluster::TopicId, std::unique_ptr<PutQueue>> queues_;
    std::vector<std::unique_ptr<PutQueue>> retired_;  // Of deleted topics; answers may be due.
    bool is_freeing_ = false;
    std::map<std::uint64_t, std::shared_ptr<Getting>> gettings_;
    std::uint64_t last_getting_ = 0;
    cluster::ProducerId producer_ = 0;  // Of this run; 0: none yet.
};

}  // namespace walrus::broker

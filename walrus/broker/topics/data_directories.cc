// Which data directory holds a partition on this broker, and moves between the directories.
#include <utility>

#include "walrus/broker/cluster_broker.h"

namespace walrus::broker {

// The partition is moving for as long as its compaction output is.
ReplicaDirectory ClusterBroker::directory_of(std::string_view topic, std::int32_t partition) const {
    const cluster::Topic* const found = core_.find(topic, partition);
    if (found == nullptr) return {};
    member::ReplicaLocation location = core_.cluster_member->locate(found->id);
    const member::ReplicaLocation output = core_.cluster_member->locate(found->compacted.companion);
    if (!location.target && output.target) {
        location = output;
    } else if (location.backlog && output.backlog) {
        location.backlog->size_bytes += output.backlog->size_bytes;
        location.backlog->records += output.backlog->records;
    }
    if (!location.backlog) return {location.directory, location.target};
    return {location.directory, location.target, location.backlog->size_bytes,
            location.backlog->records};
}

std::vector<std::uint32_t> ClusterBroker::offline_directories() const {
    return core_.cluster_member->directory_status().offline;
}

void ClusterBroker::move_to_directory(const TopicPartition& place, std::uint32_t directory,
                                      StatusCallback done) {
    const cluster::Topic* const found = core_.find(place.topic, place.partition);
    if (found == nullptr) return done(no_topic(place.topic));
    core_.cluster_member->move_replicas(*found, directory, std::move(done));
}

}  // namespace walrus::broker

// The broker refers to partitions by their names in the metadata.
#pragma once

#include "walrus/cluster/metadata/topics/partition_names.h"

namespace walrus::broker {

using cluster::cluster_topic_name;
using cluster::parse_cluster_topic;
using cluster::PartitionName;

}  // namespace walrus::broker

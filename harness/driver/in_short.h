// What drivers word for readers.
#pragma once

namespace walrus::harness {

// In System::effective_config(): what somebody who reads the system's figures has to know of its
// settings, in one line without a full stop.  Stands below the tables.
inline constexpr const char* kInShort = "in short";

// In System::counters(), after watch_steps(): where the time of a request went, in one line.
inline constexpr const char* kRequestSteps = "steps";

// Present in System::effective_config() if the system runs on an external cluster.  The value is
// the bootstrap address.  The disk counters of this host say nothing about such a system.
inline constexpr const char* kExternalCluster = "external_cluster";

// Present in System::counters() if a client program limited the appends.  The value is the
// evidence.
inline constexpr const char* kClientBottleneck = "client_bottleneck";

// The derived durability class of a system on an external cluster.
inline constexpr const char* kClassNotVerifiable = "unknown (external cluster)";

// Present in System::effective_config() if records may be compressed in large batches.  Writers
// then never repeat a record body (PayloadShape::unique_bodies).
inline constexpr const char* kMayCompress = "may_compress";

}  // namespace walrus::harness

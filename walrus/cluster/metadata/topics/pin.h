// The pin with which a running checkpoint keeps deleted records, from cluster version 8 on.
//
// A deletion under a pin raises the log start offset, but frees no segment and no extent.  The next
// TrimTopics or DropSegments after that pin completes it.  Rules: spec/object_storage.md.
#pragma once

#include "walrus/cluster/metadata/cluster_state.h"

namespace walrus::cluster {

inline constexpr const char* kPinNote = "cluster/object-store/pin";

// Returns the entry that sets a new pin.  The pin also ends when `owner` is down or has restarted.
Note pin_note(LeaderId owner);
// Returns the index of the command that has set the current pin, or 0 if there is none.
Index current_pin(const ClusterData& data);
// Like current_pin(), but returns 0 for a partition that checkpoints do not upload.
Index pin_of(const ClusterData& data, const Topic& partition);

}  // namespace walrus::cluster

// Copies the live records of objects into a new object, so that the old ones can be deleted.
#pragma once

#include <string>
#include <vector>

#include "walrus/broker/remote/extent_damage.h"

namespace walrus::broker {

struct LiveExtent {
    cluster::TopicId topic = 0;
    std::string name = {};
    cluster::Extent extent = {};
    Offset start = {};  // The copy omits the records before this offset.
    bool may_have_tail =
        false;  // A restore may have cut it.  The copy omits the batches after its end.
};

struct RewriteSource {
    cluster::ObjectId object = 0;
    std::uint32_t size_bytes = 0;
    std::vector<LiveExtent> extents = {};
    bool may_be_clean = false;  // The object is skipped if it has nothing but these extents.
};

struct RewrittenObject {
    std::string bytes = {};
    cluster::CommitObject command = {};         // It has no moves if nothing was copied.
    std::vector<PartitionExtent> damaged = {};  // These were not copied.
};

// Downloads and verifies the sources, and builds one object.  It blocks, and fails in an outage.
Result<RewrittenObject> rewrite_objects(objectstore::ObjectStore& store,
                                        const std::vector<RewriteSource>& sources);

}  // namespace walrus::broker

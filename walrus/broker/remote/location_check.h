// LocationCheck: keeps the brokers of a cluster from writing to two copies of its bucket.
//
// A copy has the cluster's claim too, so the metadata lists the accepted locations.  A broker with
// another one writes a marker there and announces it, which pauses all writes.  Its location is
// accepted if the marker appears in an accepted location, because both then name one bucket.  The
// cluster moves when all live brokers see the new bucket, and that bucket has every live object.
#pragma once

#include <map>

#include "walrus/broker/core.h"
#include "walrus/broker/remote/bucket.h"
#include "walrus/broker/remote/remote_context.h"

namespace walrus::broker {

// Used on the main loop.  `core` must outlive it.
class LocationCheck {
public:
    explicit LocationCheck(Core& core);

    // Starts the next check if one is needed and due.
    void tick(const BucketClaim& claim);
    // Returns the reason for which this broker must not change the bucket now.
    Status may_write() const;
    bool is_accepted() const { return accepts(location_); }
    // Returns the entry that makes this broker's location the only one.
    cluster::Note only_location() const;
    void close() { jobs_.stop(); }

private:
    struct Announcement {
        cluster::NodeId broker = 0;
        std::string marker;
        std::string location;
    };
    struct Findings {
        std::vector<std::string> locations;  // The markers of these are in this broker's bucket.
        std::optional<std::vector<cluster::ObjectId>> objects;  // They are listed only for a move.
    };

    bool accepts(const std::string& location) const;
    // Returns the announcements of live brokers whose locations are not accepted.
    std::vector<Announcement> announcements() const;
    // Reads the markers, and lists the objects if `may_move` is set and all markers exist.  Blocks.
    static Result<Findings> inspect(objectstore::ObjectStore& store,
                                    const std::vector<Announcement>& pending, bool may_move);
    // Announces or accepts locations, unless the list has changed since `version`.
    Status conclude(const Findings& findings, cluster::Index version);
    // Fails if an object is missing from `listed`, or could still be committed in the old bucket.
    Status check_objects(const std::vector<cluster::ObjectId>& listed);
    void set_note(cluster::Note note);

    Core& core_;
    const std::string location_;
    Status last_check_;
    bool is_checking_ = false;
    std::uint64_t next_check_ms_ = 0;
    member::Jobs jobs_;
};

}  // namespace walrus::broker

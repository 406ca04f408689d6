// Functions for a log with millions of append-only topics, such as the replicas of a broker.
//
// Normally every WAL file begins with the whole topic table, which limits the number of topics by
// the size of the ring.  A log of format 3 keeps the table in a separate file, the topic catalog.
// Such a log can append, read at an offset and delete whole topics.  Cursors, marks, truncation and
// retention fail with kUnsupported.
//
// All functions are thread-safe, and must not be called after Wal::close().
#pragma once

#include <functional>
#include <span>
#include <string>

#include "walrus/base/result.h"
#include "walrus/wal/wal.h"

namespace walrus::wal {

// Starts the change to format 3, which cannot be undone, and which older releases cannot open.  A
// log with background threads makes the change on its maintenance thread, so the call does not
// block.  Repeat the call until has_topic_catalog() returns true.
void request_topic_catalog(Wal& log);
// Returns true if the log has format 3.  Only Limits::max_topics limits its topics then.
bool has_topic_catalog(const Wal& log);

// Calls `visit` for every topic, in no particular order, and returns its first error.  Unlike
// Wal::topics(), it needs no memory per topic.  `visit` may use the log.
Status for_each_topic(Wal& log, const std::function<Status(const TopicInfo&)>& visit);
// Deletes the topics that exist, and waits only once for the disk.
Status delete_topics(Wal& log, std::span<const std::string> topics);

}  // namespace walrus::wal

// Presents a queue that deletes on acknowledgement as a log, so that every checker applies to it.
#pragma once

#include <atomic>
#include <deque>
#include <mutex>
#include <string>
#include <unordered_set>

#include "compare/command/request_channel.h"
#include "compare/command/system_client.h"
#include "harness/driver/file_descriptor.h"

namespace walrus::compare {

// The log consists of the records that were received, followed by those that are still queued.  A
// record is saved in a journal before it is acknowledged, because a benchmark kills this process
// and reads back in another.  The harness's values are unique, so a repeated value is a redelivery,
// and enters the log only once.  Thread-safe.
class QueueLog {
public:
    // The number of records that a reader with `leaves_backlog` does not take from the queue.
    static constexpr std::uint64_t kBacklog = 50;

    // Loads the journal at `path`, or creates an empty one.
    static Result<std::unique_ptr<QueueLog>> open(std::unique_ptr<RequestChannel> channel,
                                                  std::string topic, const std::string& path);

    // Works as TopicSource::read().  At the end of the received records, it receives more.
    Result<std::uint64_t> read(std::uint64_t offset, bool leaves_backlog,
                               const RecordVisitor& visit);
    // Counts an acknowledged append, without blocking.
    void note_append() { ++appended_; }
    // Empties the log and its journal.
    Status forget();

private:
    QueueLog(std::unique_ptr<RequestChannel> channel, std::string topic,
             harness::FileDescriptor journal)
        : channel_(std::move(channel)), topic_(std::move(topic)), journal_(std::move(journal)) {}
    // Receives, saves and acknowledges one record.  Returns false if the queue is empty.
    Result<bool> consume_one();

    std::atomic<std::uint64_t> appended_{0};
    std::mutex mutex_;
    const std::unique_ptr<RequestChannel> channel_;
    const std::string topic_;
    const harness::FileDescriptor journal_;  // One value per line, in Base64.
    std::deque<std::string> received_;
    std::unordered_set<std::string_view> known_;  // The elements of `received_`.
};

}  // namespace walrus::compare

#include "compare/command/queue_log.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <nlohmann/json.hpp>

#include "walrus/protocol/base64.h"

namespace walrus::compare {

Result<std::unique_ptr<QueueLog>> QueueLog::open(std::unique_ptr<RequestChannel> channel,
                                                 std::string topic, const std::string& path) {
    auto journal = harness::open_file(path, O_WRONLY | O_CREAT | O_APPEND);
    if (!journal) return std::move(journal).error();
    const auto text = harness::read_whole_file(path);
    if (!text) return text.error();
    std::unique_ptr<QueueLog> log(
        new QueueLog(std::move(channel), std::move(topic), std::move(*journal)));
    std::size_t begin = 0;
    for (std::size_t end = 0; (end = text->find('\n', begin)) != text->npos; begin = end + 1) {
        auto value = protocol::base64_decode(std::string_view(*text).substr(begin, end - begin));
        if (!value) return Error{Errc::kIo, "cannot load the corrupt journal " + path};
        log->known_.insert(log->received_.emplace_back(std::move(*value)));
    }
    // The record of an incomplete line was never acknowledged, so the queue still has it.
    if (::ftruncate(log->journal_.get(), static_cast<off_t>(begin)) != 0)
        return harness::os_error("truncate", path, errno);
    return log;
}

Result<std::uint64_t> QueueLog::read(std::uint64_t offset, bool leaves_backlog,
                                     const RecordVisitor& visit) {
    // A queue that lost all its deletions delivers each known record once more.
    constexpr std::uint64_t kExtraRedeliveries = 100;
    const std::lock_guard lock(mutex_);
    for (std::uint64_t redeliveries = 0; offset >= received_.size(); ++redeliveries) {
        if (leaves_backlog && received_.size() + kBacklog >= appended_) return std::uint64_t{0};
        if (redeliveries > 2 * received_.size() + kExtraRedeliveries) {
            return Error{Errc::kIo,
                         "\"receive\" keeps returning acknowledged records; \"ack\" must delete "
                         "its record"};
        }
        const auto consumed = consume_one();
        // The reader gets a saved record even if its acknowledgement failed.
        if (offset < received_.size()) break;
        if (!consumed) return consumed.error();
        if (!*consumed) return std::uint64_t{0};
    }
    for (std::uint64_t next = offset; next < received_.size(); ++next)
        visit(next, as_bytes(received_[next]));
    return received_.size() - offset;
}

Status QueueLog::forget() {
    const std::lock_guard lock(mutex_);
    known_.clear();
    received_.clear();
    if (::ftruncate(journal_.get(), 0) == 0) return {};
    return harness::os_error("truncate the journal of", topic_, errno);
}

Result<bool> QueueLog::consume_one() {
    auto reply = channel_->call({{"op", "receive"}, {"topic", topic_}});
    if (!reply) return std::move(reply).error();
    const nlohmann::json& text = (*reply)["value"];
    if (text.is_null()) return false;
    auto value = text.is_string() ? protocol::base64_decode(text.get_ref<const std::string&>())
                                  : std::nullopt;
    if (!value) return channel_->fail("replied to \"receive\" with a \"value\" that is not Base64");
    if (!known_.contains(*value)) {
        WALRUS_RETURN_IF_ERROR(
            harness::write_all(journal_.get(), protocol::base64_encode(*value) + '\n'));
        known_.insert(received_.emplace_back(std::move(*value)));
    }
    WALRUS_RETURN_IF_ERROR(
        channel_->call({{"op", "ack"}, {"topic", topic_}, {"receipt", (*reply)["receipt"]}}));
    return true;
}

}  // namespace walrus::compare

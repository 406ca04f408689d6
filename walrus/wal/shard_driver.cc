// A log that is written on a thread of its user's.
#include "walrus/wal/shard.h"

namespace walrus::wal {
namespace {

class ShardDriver final : public Driver {
public:
    ShardDriver(LogWriter& writer, std::unique_ptr<env::IoQueue> queue)
        : writer_(writer), queue_(std::move(queue)) {}
    ~ShardDriver() override {
        MutexLock lock(writer_.mutex());
        writer_.committer().detach_driver(lock);
    }

    int event_fd() const override { return queue_->event_fd(); }
    void drive() override {
        MutexLock lock(writer_.mutex());
        writer_.committer().drive(lock);
    }
    void drive_and_wait() override {
        MutexLock lock(writer_.mutex());
        writer_.committer().drive_and_wait(lock);
    }

private:
    LogWriter& writer_;
    const std::unique_ptr<env::IoQueue> queue_;
};

}  // namespace

Result<std::unique_ptr<Driver>> Shard::make_driver(std::function<void()> wake) {
    if (options_.durability != DurabilityClass::kDisk || !config_.uring || !threaded())
        return Error{Errc::kUnsupported,
                     "a driver requires durability class disk and a backend with an I/O queue"};
    Result<std::unique_ptr<env::IoQueue>> queue =
        options_.env->open_queue(env::QueueKind::kUring, kQueueDepth);
    if (!queue) return std::move(queue).error();
    const MutexLock lock(writer_->mutex());
    WALRUS_RETURN_IF_ERROR(writer_->committer().attach_driver(**queue, std::move(wake)));
    return std::unique_ptr<Driver>(std::make_unique<ShardDriver>(*writer_, std::move(*queue)));
}

}  // namespace walrus::wal

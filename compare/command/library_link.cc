#include "compare/command/library_link.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <optional>

#include "harness/driver/settings.h"

namespace walrus::compare {

class LibraryLink::Channel final : public RequestChannel {
public:
    explicit Channel(LibraryLink& link) : link_(link) {}
    ~Channel() override {
        const std::lock_guard lock(pending_->mutex);
        abandon({Errc::kIo, "the client was closed before the library replied"});
    }

    Status send(nlohmann::json request, ReplyHandler handler) override {
        const std::shared_ptr<ClientProcess> process = link_.connection();
        const std::lock_guard lock(pending_->mutex);
        const auto on_reply = [pending = pending_,
                               id = ++last_id_](const Result<nlohmann::json>& reply) {
            const std::lock_guard reply_lock(pending->mutex);
            if (const auto entry = pending->handlers.extract(id)) entry.mapped()(reply);
            pending->progress.notify_all();
        };
        if (process == nullptr || !process->send(std::move(request), on_reply))
            return Error{Errc::kFenced, "the library's process is not running"};
        pending_->handlers[last_id_] = std::move(handler);
        return {};
    }

    Result<nlohmann::json> call(nlohmann::json request) override {
        std::optional<Result<nlohmann::json>> outcome;
        Status status = send(std::move(request),
                             [&](const Result<nlohmann::json>& reply) { outcome.emplace(reply); });
        if (status) status = drain();
        WALRUS_RETURN_IF_ERROR(link_.check());
        WALRUS_RETURN_IF_ERROR(status);
        return std::move(*outcome);
    }

    Status drain() override {
        std::unique_lock lock(pending_->mutex);
        while (const std::size_t waiting = pending_->handlers.size()) {
            if (pending_->progress.wait_for(lock, std::chrono::milliseconds(link_.timeout_ms_),
                                            [&] { return pending_->handlers.size() < waiting; }))
                continue;
            Error error{
                Errc::kTimeout,
                fmt::format("the library did not reply within {} (the setting client_timeout)",
                            harness::format_duration(link_.timeout_ms_ * 1'000'000))};
            abandon(error);
            return error;
        }
        return {};
    }

    Error fail(const std::string& what) override {
        return link_.note_failure({Errc::kClosed, "the library adapter " + what});
    }

private:
    // A reply can arrive after the channel is destroyed, so the connection shares this state.
    struct Pending {
        std::mutex mutex{};
        std::condition_variable progress{};
        std::map<std::uint64_t, ReplyHandler> handlers{};
    };

    // Fails the requests in flight, whose replies are then ignored.  The caller holds the mutex.
    void abandon(const Error& error) {
        for (const auto& [id, handler] : std::exchange(pending_->handlers, {})) handler(error);
    }

    LibraryLink& link_;
    const std::shared_ptr<Pending> pending_ = std::make_shared<Pending>();
    std::uint64_t last_id_ = 0;
};

harness::NodeStreams LibraryLink::node_streams() {
    return {.connect = [this](const std::string& log) { return connect(log); },
            .await_ready = [this](std::uint64_t timeout_ms) { return await_ready(timeout_ms); },
            .close_input = [this] { connection()->close_input(); }};
}

std::unique_ptr<RequestChannel> LibraryLink::open_channel() {
    return std::make_unique<Channel>(*this);
}

Status LibraryLink::check() const {
    const std::lock_guard lock(mutex_);
    return failure_;
}

Result<harness::StandardStreams> LibraryLink::connect(const std::string& log) {
    // The old process has ended, but its last acknowledgements may still be in the pipe.  drain()
    // gives every request an outcome even if it fails.
    const std::shared_ptr<ClientProcess> previous = connection();
    if (previous != nullptr) static_cast<void>(previous->drain().has_value());
    harness::StandardStreams streams;
    auto process = ClientProcess::connect_to_node(
        {.log = log,
         .timeout_ms = timeout_ms_,
         .on_failure = [this](const Error& error) { note_failure(error); }},
        streams);
    if (!process) return std::move(process).error();
    const auto promise = std::make_shared<std::promise<Status>>();
    WALRUS_RETURN_IF_ERROR(
        (*process)->send({{"op", "ping"}}, [promise](const Result<nlohmann::json>& reply) {
            promise->set_value(reply ? Status() : reply.error());
        }));
    first_ping_ = promise->get_future();
    const std::lock_guard lock(mutex_);
    connection_ = std::move(*process);
    return streams;
}

Status LibraryLink::await_ready(std::uint64_t timeout_ms) const {
    if (first_ping_.wait_for(std::chrono::milliseconds(timeout_ms)) != std::future_status::ready) {
        return Error{Errc::kTimeout,
                     "it did not reply to \"ping\"; each reply must be one flushed line of JSON "
                     "with the request's \"id\""};
    }
    WALRUS_RETURN_IF_ERROR(check());
    if (const Status& ping = first_ping_.get(); !ping)
        return Error{Errc::kClosed, "\"ping\" failed: " + ping.error().message};
    return {};
}

std::shared_ptr<ClientProcess> LibraryLink::connection() const {
    const std::lock_guard lock(mutex_);
    return connection_;
}

Error LibraryLink::note_failure(const Error& error) {
    const std::lock_guard lock(mutex_);
    if (failure_) failure_ = error;
    return failure_.error();
}

}  // namespace walrus::compare

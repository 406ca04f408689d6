#include "walrus/node/admin/backup_endpoints.h"

#include <fmt/format.h>

#include <utility>

#include "walrus/broker/notes.h"

namespace walrus::node {

void export_access(broker::Notebook& metadata, std::function<void(Result<std::string>)> done) {
    metadata.read_barrier([&metadata, done = std::move(done)](const Status& status) {
        if (!status) return done(Error{Errc::kClosed, status.error().message});
        done(std::string(metadata.read(broker::kAccessNote)));
    });
}

void import_access(broker::Notebook& metadata, const AccessBook& more,
                   broker::StatusCallback done) {
    const auto add = [more](std::string_view bytes) -> Result<std::string> {
        auto book = AccessBook::decode(bytes);
        if (!book) return book.error();
        book->add(more);
        return book->encode();
    };
    metadata.write(broker::kAccessNote, add, std::move(done));
}

void advance_shared_cursor(const AdminSource& source, const std::string& topic, Offset offset,
                           broker::StatusCallback done) {
    broker::OffsetStore& offsets = *source.offsets;
    const auto has_arrived = [&offsets, topic, offset] {
        const auto cursor = offsets.committed("", topic, 0);
        return cursor && cursor->offset >= offset;
    };
    const auto finish = [topic, offset, done = std::move(done)](const Status& status) {
        if (status || status.error().code == Errc::kNotFound) return done(status);
        done(
            Error{status.error().code == Errc::kOutOfRange ? Errc::kInvalidArgument : Errc::kClosed,
                  fmt::format("cannot advance the shared cursor of topic {} to offset {}: {}",
                              topic, offset.value, status.error().message)});
    };
    const auto commit = [=, &offsets](const Status& acquired) {
        if (!acquired || has_arrived()) return finish(acquired);
        offsets.commit("", {{topic, 0, {offset}}}, finish);
    };
    source.broker->notebook()->read_barrier([=, &offsets](const Status& current) {
        if (!current || has_arrived()) return finish(current);
        offsets.acquire("", topic, 0, commit);
    });
}

}  // namespace walrus::node

#include "walrus/objectstore/file_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "walrus/env/whole_file.h"

namespace walrus::objectstore {
namespace {

class FileStore final : public ObjectStore {
public:
    FileStore(env::Env& disk, std::string directory)
        : disk_(disk), directory_(std::move(directory)), url_("file://" + directory_) {}

    Status put(const std::string& key, std::string_view bytes) override {
        WALRUS_RETURN_IF_ERROR(create_folder(key));
        return env::replace_whole(disk_, folder_of(key), key.substr(key.find('/') + 1), bytes);
    }

    Status put_if_absent(const std::string& key, std::string_view bytes) override {
        WALRUS_RETURN_IF_ERROR(create_folder(key));
        // The temporary file excludes other writers of the key, until it is renamed.
        const std::string temporary = path_of(key) + ".new";
        auto file = disk_.open(temporary, {.create = true, .exclusive = true});
        if (!file && file.error().code == Errc::kAlreadyExists)
            return Error{Errc::kBusy, fmt::format("cannot write {}/{}: another write of it has "
                                                  "not finished",
                                                  url_, key)};
        if (!file) return file.error();
        Status written = check_absent(key);
        if (written) written = (*file)->write_at(as_bytes(bytes), 0, env::Durability::kNone);
        if (written) written = (*file)->sync_data();
        file->reset();
        if (written) written = disk_.rename(temporary, path_of(key));
        if (written) return disk_.sync_dir(folder_of(key));
        WALRUS_RETURN_IF_ERROR(disk_.remove(temporary));
        return written;
    }

    Result<std::string> get_whole(const std::string& key) override {
        return env::read_whole(disk_, path_of(key));
    }

    Status read(const std::string& key, std::uint64_t position,
                std::span<const MutableBytes> buffers) override {
        const auto file = disk_.open(path_of(key), {.read_only = true});
        if (!file) return file.error();
        for (const MutableBytes buffer : buffers) {
            const auto count = (*file)->read_at(buffer, position);
            if (!count) return count.error();
            position += buffer.size();
            if (*count < buffer.size())
                return Error{Errc::kCorruption,
                             fmt::format("cannot read {}/{}: the file ends before byte {}", url_,
                                         key, position)};
        }
        return {};
    }

    Result<Listing> list(const std::string& folder, const std::string& after) override {
        auto names = disk_.list(path_of(folder));
        if (!names && names.error().code == Errc::kNotFound) return Listing();
        if (!names) return names.error();
        names->erase(names->begin(), std::ranges::upper_bound(*names, after));
        return Listing{*std::move(names)};
    }

    Status remove(const std::vector<std::string>& keys) override {
        std::set<std::string> changed;
        for (const std::string& key : keys) {
            Status removed = disk_.remove(path_of(key));
            if (removed) changed.insert(folder_of(key));
            if (!removed && removed.error().code != Errc::kNotFound) return removed;
        }
        for (const std::string& folder : changed) WALRUS_RETURN_IF_ERROR(disk_.sync_dir(folder));
        return {};
    }

    Result<std::string> check_versioning() override { return std::string(); }
    const std::string& url() const override { return url_; }
    void cancel() override {}  // A call to the file system cannot be interrupted.

private:
    std::string path_of(std::string_view key) const { return env::join_path(directory_, key); }
    std::string folder_of(std::string_view key) const {
        return path_of(key.substr(0, key.find('/')));
    }
    Status check_absent(const std::string& key) {
        const auto file = disk_.open(path_of(key), {.read_only = true});
        if (!file) return file.error().code == Errc::kNotFound ? Status() : file.error();
        return Error{Errc::kAlreadyExists, fmt::format("{}/{} exists", url_, key)};
    }
    // Callers would take kAlreadyExists to mean that the object exists.
    Status create_folder(const std::string& key) {
        const Status created = disk_.create_dirs(folder_of(key));
        if (created) return {};
        return Error{Errc::kIo,
                     fmt::format("cannot write {}/{}: {}", url_, key, created.error().message)};
    }

    env::Env& disk_;
    const std::string directory_;
    const std::string url_;
};

}  // namespace

std::unique_ptr<ObjectStore> make_file_store(env::Env& disk, std::string directory) {
    return std::make_unique<FileStore>(disk, std::move(directory));
}

}  // namespace walrus::objectstore

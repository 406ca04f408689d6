#include "harness/resilience/crash_points/model_disk.h"

#include <sys/stat.h>

#include <algorithm>

#include "harness/resilience/faultfs/undo_log.h"

namespace walrus::harness {
namespace {

constexpr std::uint64_t kModelPage = FileContent::kPageBytes;
constexpr std::uint64_t kModelSector = 512;
constexpr std::size_t kVariedChanges = 4;
constexpr std::size_t kVariedFiles = 6;

std::string last_component(const std::string& path) {
    return path.substr(path.rfind('/') + 1);
}

// Returns the index of the first of the newest changes that power cuts vary.
std::size_t first_varied(std::size_t count) {
    return count - std::min(count, kVariedChanges);
}

// Returns the members of `pages` that overlap the range.
std::vector<std::uint64_t> pages_within(const std::set<std::uint64_t>& pages, ByteRange range) {
    return {pages.lower_bound(range.begin / kModelPage),
            pages.lower_bound((range.end + kModelPage - 1) / kModelPage)};
}

}  // namespace

bool Crash::includes(const Crash& single) const {
    using enum Kind;
    if (kind == kLoseAll) return true;
    if (single.kind != kLoseFile) return kind == kLoseMetadata || (kind == kLoseData && value > 0);
    if (kind == kKeepFile) return file != single.file;
    return kind == kLoseData || kind == kLoseMetadata || file == single.file;
}

ModelDisk::ModelDisk(DiskModel model, const DiskImage& image) : model_(model) {
    for (const auto& [path, file] : image) {
        const std::string parent = parent_of(path);
        names_[{parent.empty() ? kRootFileId : image.at(parent).id, last_component(path)}] =
            file.id;
        files_[file.id] = {file.permissions, path, file.content, file.content, file.content};
    }
    durable_names_ = names_;
}

// --- calls ---

void ModelDisk::apply(const DiskCall& call) {
    using enum CallKind;
    const auto found = files_.find(call.file);
    File* const file = found == files_.end() ? nullptr : &found->second;
    if (file != nullptr &&
        (call.kind == kFsync || call.kind == kFdatasync || call.kind == kSyncRange))
        return sync_file(call, *file);
    if (call.error != 0) return;
    if (call.directory != 0) return change_names(call);
    if (call.kind == kSyncAll) {
        commit([](const Change&) { return true; });
        for (const std::uint64_t id : std::vector(unsynced_))
            sync_file({.kind = kFsync, .file = id}, files_.at(id));
    } else if (call.kind == kSyncDirectory) {
        commit([&](const Change& change) {
            return model_ == DiskModel::kExt4 ||
                   std::ranges::any_of(change.names, [&](const NameChange& each) {
                       return each.name.first == call.file;
                   });
        });
    }
    if (file == nullptr) return;
    if (call.is_write()) write(call, *file);
    if (call.kind == kSetPermissions) file->permissions = call.permissions;
    if (call.kind == kTruncate || (call.kind == kAllocate && call.size > file->cached.size()))
        resize(call, *file);
}

void ModelDisk::set_name(Names& names, const Name& name, std::uint64_t file) {
    if (file == 0) {
        names.erase(name);
    } else {
        names[name] = file;
    }
}

void ModelDisk::change_names(const DiskCall& call) {
    const auto file_at = [&](const Name& name) {
        return names_.contains(name) ? names_.at(name) : 0;
    };
    const Name from{call.directory, last_component(call.path)};
    const Name to{call.new_directory, last_component(call.new_path)};
    Change change{.path = call.path, .file = call.file != 0 ? call.file : file_at(from)};
    change.names = {
        {from, file_at(from), call.kind == CallKind::kExchange ? file_at(to) : call.file}};
    File& file = files_[change.file];
    if (call.kind == CallKind::kCreate) {
        FileContent target;
        target.write(0, call.data);
        file = {call.permissions, call.path, target, target, target};
    }
    if (call.new_directory != 0) {
        change.names.push_back({to, file_at(to), change.file});
        change.path = file.path = call.new_path;
    }
    // Before a rename that replaces another file, ext4 allocates the file's blocks (auto_da_alloc).
    // It does not wait for their data (dioread_nolock), so only the size goes with the new name.
    if (model_ == DiskModel::kExt4 && call.kind == CallKind::kRename && file_at(to) != 0) {
        const FileContent before = file.base;
        file.base.resize(file.cached.size());
        change.base = {before, file.base};
    }
    for (const NameChange& each : change.names) set_name(names_, each.name, each.after);
    changes_.push_back(std::move(change));
}

void ModelDisk::write(const DiskCall& call, File& file) {
    const ByteRange range{call.offset, call.offset + call.size};
    const auto mark_dirty = [&](const std::vector<std::uint64_t>& pages) {
        file.dirty.insert(pages.begin(), pages.end());
        for (const std::uint64_t page : pages) file.failed.erase(page);
    };
    // A page that holds only zeros before and after the write needs no tracking.
    mark_dirty(pages_within(file.failed, range));
    mark_dirty(file.cached.pages(range.begin, range.end));
    if (call.data.empty()) {
        file.cached.write_zeros(range.begin, range.end);
    } else {
        file.cached.write(call.offset, call.data);
        mark_dirty(file.cached.pages(range.begin, range.end));
    }
    file.writes.push_back(range);
    std::erase(unsynced_, call.file);
    unsynced_.push_back(call.file);
}

void ModelDisk::resize(const DiskCall& call, File& file) {
    if (call.size == file.cached.size()) return;
    const FileContent before = file.base;
    // A truncation does not make earlier appends durable.
    const bool shrinks = call.size < file.cached.size();
    file.base.resize(shrinks ? std::min(call.size, before.size()) : call.size);
    file.cached.resize(call.size);
    changes_.push_back(
        {.path = call.path, .file = call.file, .base = std::pair(before, file.base)});
}

void ModelDisk::sync_file(const DiskCall& call, File& file) {
    // Real file systems make a new size durable with any range, and programs rely on that.
    const bool has_grown = file.cached.size() != file.base.size();
    const bool is_whole = call.kind != CallKind::kSyncRange || has_grown;
    const auto pages =
        pages_within(file.dirty, is_whole ? ByteRange{0, INT64_MAX}
                                          : ByteRange{call.offset, call.offset + call.size});
    for (const std::uint64_t page : pages) file.dirty.erase(page);
    if (call.error != 0) {
        file.failed.insert(pages.begin(), pages.end());
        has_failed_sync_ = true;
        return;
    }
    // ext4 commits its whole journal if the sync needs a new size, name, time or block.
    const auto is_new_block = [&](std::uint64_t page) {
        return is_all_zeros(file.base.page(page));
    };
    const bool commits_journal =
        model_ == DiskModel::kExt4 &&
        (has_grown || std::ranges::count(changes_, call.file, &Change::file) > 0 ||
         (call.kind == CallKind::kFsync && !pages.empty()) ||
         std::ranges::any_of(pages, is_new_block));
    commit([&](const Change& change) {
        return commits_journal || (change.file == call.file && change.names.empty());
    });
    file.base.resize(file.cached.size());
    for (const std::uint64_t page : pages)
        file.base.copy_from(file.cached, page * kModelPage, (page + 1) * kModelPage);
    file.durable = file.base;
    if (!file.dirty.empty()) return;
    file.writes.clear();
    std::erase(unsynced_, call.file);
}

void ModelDisk::commit(const std::function<bool(const Change&)>& is_selected) {
    if (std::ranges::none_of(changes_, is_selected)) return;
    // A change depends on earlier changes to its names, and on the creation of its directories.
    std::set<Name> used_names;
    std::set<std::uint64_t> used_directories;
    std::vector<bool> commits(changes_.size());
    for (std::size_t i = changes_.size(); i-- > 0;) {
        const Change& change = changes_[i];
        commits[i] =
            is_selected(change) || std::ranges::any_of(change.names, [&](const NameChange& each) {
                return used_names.contains(each.name) ||
                       (change.names.size() == 1 && used_directories.contains(each.after));
            });
        if (!commits[i]) continue;
        for (const NameChange& each : change.names) {
            used_names.insert(each.name);
            used_directories.insert(each.name.first);
        }
    }
    std::size_t index = 0;
    for (Change& change : std::exchange(changes_, {})) {
        if (!commits[index++]) {
            changes_.push_back(std::move(change));
            continue;
        }
        for (const NameChange& each : change.names) set_name(durable_names_, each.name, each.after);
        if (change.base) files_.at(change.file).durable = change.base->second;
    }
}

// --- the choice of crashes ---

std::vector<std::uint64_t> ModelDisk::unsynced_files() const {
    return {unsynced_.rbegin(), unsynced_.rbegin() + static_cast<std::ptrdiff_t>(
                                                         std::min(unsynced_.size(), kVariedFiles))};
}

bool ModelDisk::has_dependents(std::size_t index) const {
    for (std::size_t later = index + 1; later < changes_.size(); ++later) {
        for (const NameChange& each : changes_[later].names) {
            if (std::ranges::count(changes_[index].names, each.name, &NameChange::name) > 0)
                return true;
        }
    }
    return false;
}

std::vector<Crash> ModelDisk::single_losses() const {
    using enum Crash::Kind;
    std::vector<Crash> cuts = {{kKeepAll}};
    for (const std::uint64_t id : unsynced_files()) cuts.push_back({kLoseFile, id});
    for (std::size_t i = first_varied(changes_.size()); i < changes_.size(); ++i) {
        if (model_ == DiskModel::kPosix && !changes_[i].names.empty() && !has_dependents(i))
            cuts.push_back({kLoseChange, 0, i});
    }
    if (!changes_.empty()) cuts.push_back({kLoseMetadata});
    return cuts;
}

std::vector<Crash> ModelDisk::power_cuts(const DiskCall& last) const {
    using enum Crash::Kind;
    std::vector<Crash> cuts = {{kLoseAll}};
    if (changes_.empty() && unsynced_.empty()) return cuts;
    std::ranges::copy(single_losses(), std::back_inserter(cuts));
    for (std::size_t lost = 0; lost < std::min(changes_.size(), kVariedChanges); ++lost)
        cuts.push_back({kLoseData, 0, lost});
    for (const std::uint64_t id : unsynced_files()) {
        if (unsynced_.size() > 2) cuts.push_back({kKeepFile, id});
        if (size_of(id) > files_.at(id).base.size()) cuts.push_back({kZeroedFile, id});
    }
    if (last.is_write() && last.error == 0 && files_.contains(last.file))
        add_tears(last.file, cuts);
    return cuts;
}

void ModelDisk::add_tears(std::uint64_t id, std::vector<Crash>& cuts) const {
    using enum Crash::Kind;
    const File& file = files_.at(id);
    const ByteRange last = file.writes.back();
    // A mapping is written in whole pages, of which only some sectors have changed.
    std::vector<std::uint64_t> sectors;
    for (const std::uint64_t page : pages_within(file.dirty, last)) {
        const std::string_view now = file.cached.page(page);
        const std::string_view before = file.base.page(page);
        for (std::uint64_t at = 0; at < kModelPage; at += kModelSector) {
            const std::uint64_t offset = page * kModelPage + at;
            if (offset + kModelSector > last.begin && offset < last.end &&
                now.substr(at, kModelSector) != before.substr(at, kModelSector))
                sectors.push_back(offset);
        }
    }
    if (sectors.empty()) return;
    if (sectors.size() > 1) {
        for (const std::uint64_t offset :
             std::set{sectors[1], sectors[sectors.size() / 2], sectors.back()}) {
            for (const Crash::Kind kind : {kTornTail, kTornHead, kZeroedTail})
                cuts.push_back({kind, id, offset, offset == sectors.back()});
        }
    }
    for (std::size_t i = first_varied(file.writes.size()); i < file.writes.size(); ++i)
        cuts.push_back({kLoseWrite, id, i, i + 1 == file.writes.size()});
    if (sectors.size() + file.writes.size() > 3) cuts.push_back({kScatter, id, last.end});
}

// --- images ---

FileContent ModelDisk::written_back(const File& file) {
    FileContent content = file.cached;
    for (const std::uint64_t page : file.failed)
        content.copy_from(file.base, page * kModelPage, (page + 1) * kModelPage);
    return content;
}

FileContent ModelDisk::torn_content(const File& file, const Crash& crash) const {
    using enum Crash::Kind;
    std::vector<ByteRange> lost = {crash.kind == kLoseWrite ? file.writes[crash.value]
                                                            : file.writes.back()};
    if (crash.kind == kTornTail || crash.kind == kZeroedTail) lost[0].begin = crash.value;
    if (crash.kind == kTornHead) lost[0].end = crash.value;
    if (crash.kind == kScatter)
        lost.assign(
            file.writes.begin() + static_cast<std::ptrdiff_t>(first_varied(file.writes.size())),
            file.writes.end());
    FileContent content = written_back(file);
    std::uint64_t intact_size = content.size();  // All appended bytes below it have survived.
    const auto lose = [&](std::uint64_t begin, std::uint64_t end) {
        content.copy_from(file.base, begin, end);
        if (end > file.base.size()) intact_size = std::min(intact_size, begin);
    };
    for (const ByteRange& range : lost) {
        for (const std::uint64_t page : pages_within(file.dirty, range)) {
            const std::uint64_t begin =
                std::max(page * kModelPage, range.begin / kModelSector * kModelSector);
            const std::uint64_t end =
                std::min((page + 1) * kModelPage,
                         (range.end + kModelSector - 1) / kModelSector * kModelSector);
            // A new block of ext4 reads as zeros until all of it has been written.
            if (model_ == DiskModel::kExt4 && page * kModelPage >= file.base.size()) {
                if (crash.kind != kScatter || combine_hashes(crash.value, page) % 2 == 0)
                    lose(page * kModelPage, (page + 1) * kModelPage);
                continue;
            }
            if (crash.kind != kScatter) lose(begin, end);
            for (std::uint64_t at = begin; crash.kind == kScatter && at < end; at += kModelSector) {
                if (combine_hashes(crash.value, at) % 2 == 0) lose(at, at + kModelSector);
            }
        }
    }
    if (intact_size == content.size() || crash.kind != kTornTail) return content;
    // The write-back of ext4 extends a file by whole blocks.
    if (model_ == DiskModel::kExt4) intact_size -= intact_size % kModelPage;
    content.resize(std::max(intact_size, file.base.size()));
    return content;
}

FileContent ModelDisk::surviving_content(std::uint64_t id, const Crash& crash) const {
    using enum Crash::Kind;
    const File& file = files_.at(id);
    if (crash.kind == kKill) return file.cached;
    if (crash.kind == kLoseAll) return file.durable;
    if (crash.kind == kLoseData) {
        for (std::size_t i = changes_.size() - crash.value; i < changes_.size(); ++i) {
            if (changes_[i].file == id && changes_[i].base) return changes_[i].base->first;
        }
        return file.base;
    }
    if (crash.kind == (id == crash.file ? kLoseFile : kKeepFile)) return file.base;
    if (crash.kind == kZeroedFile && id == crash.file) {
        FileContent content = file.base;
        content.resize(file.cached.size());
        return content;
    }
    if (crash.tears() && id == crash.file) return torn_content(file, crash);
    FileContent content = written_back(file);
    if (crash.kind != kLoseMetadata) return content;
    if (file.base.digest() != file.durable.digest()) return file.durable;
    if (model_ == DiskModel::kExt4) content.resize(file.durable.size());
    return content;
}

ModelDisk::Names ModelDisk::surviving_names(const Crash& crash) const {
    using enum Crash::Kind;
    if (crash.kind == kLoseAll || crash.kind == kLoseMetadata) return durable_names_;
    Names names = names_;
    const auto revert = [&](const Change& change) {
        for (const NameChange& each : change.names) set_name(names, each.name, each.before);
    };
    if (crash.kind == kLoseChange) revert(changes_[crash.value]);
    for (std::size_t i = 1; crash.kind == kLoseData && i <= crash.value; ++i)
        revert(changes_[changes_.size() - i]);
    return names;
}

DiskImage ModelDisk::image(const Crash& crash) const {
    const Names names = surviving_names(crash);
    DiskImage result;
    std::vector<std::pair<std::uint64_t, std::string>> unvisited = {{kRootFileId, ""}};
    while (!unvisited.empty()) {
        const auto [directory, prefix] = std::move(unvisited.back());
        unvisited.pop_back();
        for (auto at = names.lower_bound({directory, ""});
             at != names.end() && at->first.first == directory; ++at) {
            const std::string path = prefix + at->first.second;
            const FilePermissions permissions = files_.at(at->second).permissions;
            result[path] = {at->second, permissions, surviving_content(at->second, crash)};
            if (S_ISDIR(permissions.mode)) unvisited.emplace_back(at->second, path + "/");
        }
    }
    return result;
}

ModelDisk ModelDisk::after(const Crash& crash) const {
    // A new process cannot know that an earlier sync failed, so it is not blamed for that loss.
    if (crash.kind == Crash::Kind::kKill && !has_failed_sync_) return *this;
    return {model_, image(crash)};
}

std::uint64_t ModelDisk::size_of(std::uint64_t file) const {
    return files_.contains(file) ? files_.at(file).cached.size() : 0;
}

std::string ModelDisk::path_of(const Crash& crash) const {
    if (crash.kind == Crash::Kind::kLoseChange) return changes_[crash.value].path;
    if (crash.kind == Crash::Kind::kLoseMetadata) return changes_.front().path;
    return crash.file == 0 ? "" : files_.at(crash.file).path;
}

}  // namespace walrus::harness

#include "walrus/env/whole_file.h"

namespace walrus::env {

Result<std::string> read_whole(Env& env, const std::string& path, std::uint64_t most_bytes) {
    const auto file = env.open(path, {.read_only = true});
    if (!file) return file.error();
    const Result<std::uint64_t> size = (*file)->size();
    if (!size) return size.error();
    if (*size > most_bytes)
        return Error{Errc::kTooLarge, path + ": the file is larger than its format allows"};
    std::string bytes(*size, '\0');
    const auto got = (*file)->read_at(std::as_writable_bytes(std::span(bytes)), 0);
    if (!got) return got.error();
    bytes.resize(*got);
    return bytes;
}

Result<std::string> read_or_empty(Env& env, const std::string& path) {
    auto bytes = read_whole(env, path);
    if (!bytes && bytes.error().code == Errc::kNotFound) return std::string();
    return bytes;
}

Status replace_whole(Env& env, const std::string& directory, std::string_view name,
                     std::string_view bytes, const char* suffix) {
    const std::string path = join_path(directory, name);
    auto file = env.open(path + suffix, {.create = true});
    if (!file) return file.error();
    WALRUS_RETURN_IF_ERROR((*file)->truncate(0));
    WALRUS_RETURN_IF_ERROR((*file)->write_at(as_bytes(bytes), 0, Durability::kNone));
    WALRUS_RETURN_IF_ERROR((*file)->sync_data());
    file->reset();
    WALRUS_RETURN_IF_ERROR(env.rename(path + suffix, path));
    return env.sync_dir(directory);
}

}  // namespace walrus::env

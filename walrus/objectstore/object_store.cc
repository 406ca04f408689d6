#include "walrus/objectstore/object_store.h"

#include <fmt/format.h>

#include <algorithm>

namespace walrus::objectstore {
namespace {

constexpr std::string_view kProbeText = "Walrus tests this bucket with this object.\n";

Result<std::string> examine_probe(ObjectStore& store, const std::string& name) {
    const std::string key = "probes/" + name;
    const auto part = store.get(key, ByteRange{7, 5});
    if (!part) return part.error();
    if (*part != kProbeText.substr(7, 5))
        return Error{
            Errc::kCorruption,
            fmt::format("{}/{} returned other bytes than were written to it", store.url(), key)};
    const auto names = list_all(store, "probes");
    if (!names) return names.error();
    if (!std::ranges::binary_search(*names, name))
        return Error{Errc::kUnsupported,
                     fmt::format("a listing of {} lacks an object that was just written; Walrus "
                                 "needs a store with strongly consistent listings",
                                 store.url())};
    const Status repeated = store.put_if_absent(key, kProbeText);
    if (!repeated && repeated.error().code == Errc::kAlreadyExists) return std::string();
    if (!repeated && repeated.error().code != Errc::kUnsupported) return repeated.error();
    return fmt::format(
        "{} {} conditional writes (If-None-Match); never start two restores from it at the "
        "same time",
        store.url(), repeated ? "ignores" : "rejects");
}

}  // namespace

Result<std::string> ObjectStore::get(const std::string& key, std::optional<ByteRange> range) {
    if (!range) return get_whole(key);
    std::string bytes(range->size_bytes, '\0');
    const MutableBytes buffer = std::as_writable_bytes(std::span(bytes));
    WALRUS_RETURN_IF_ERROR(read(key, range->position, {&buffer, 1}));
    return bytes;
}

std::uint64_t total_bytes(std::span<const MutableBytes> buffers) {
    std::uint64_t size_bytes = 0;
    for (const MutableBytes buffer : buffers) size_bytes += buffer.size();
    return size_bytes;
}

Result<std::vector<std::string>> list_all(ObjectStore& store, const std::string& folder) {
    std::vector<std::string> names;
    for (;;) {
        const auto page = store.list(folder, names.empty() ? "" : names.back());
        if (!page) return page.error();
        names.insert(names.end(), page->names.begin(), page->names.end());
        if (!page->has_more) return names;
    }
}

Status remove_all(ObjectStore& store, const std::vector<std::string>& keys) {
    for (auto at = keys.begin(); at != keys.end();) {
        const auto end = at + std::min<std::ptrdiff_t>(keys.end() - at, kKeysPerRemoval);
        WALRUS_RETURN_IF_ERROR(store.remove({at, end}));
        at = end;
    }
    return {};
}

bool is_probe_name(std::string_view name) {
    constexpr std::size_t kProbeDigits = 16;
    return std::min(name.find_first_not_of("0123456789abcdef"), name.size()) == kProbeDigits;
}

Result<std::string> probe(ObjectStore& store, const std::string& name) {
    const std::string key = "probes/" + name;
    WALRUS_RETURN_IF_ERROR(store.put(key, kProbeText));
    Result<std::string> warning = examine_probe(store, name);
    const Status removed = store.remove({key});
    if (warning && !removed) return removed.error();
    return warning;
}

}  // namespace walrus::objectstore

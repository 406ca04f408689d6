#include "walrus/recovery/inventory.h"

#include <fmt/format.h>

#include "walrus/cluster/metadata/metadata_fields.h"
#include "walrus/env/checked_file.h"
#include "walrus/records/batch_fields.h"

namespace walrus::recovery {

constexpr std::uint8_t kInventoryFormat = 1;

template <class Io>
void fields(Io& io, wire::Like<Io, Inventory>& v) {
    io(v.cluster, v.broker, v.nonce, v.wall_ms, v.last_term, v.last_index, v.highest_epoch,
       v.metadata, v.replicas);
}

std::string encode(const Inventories& inventories) {
    return wire::encode(kInventoryFormat, inventories);
}

Status write_inventories(env::Env& env, const std::string& path, const Inventories& inventories) {
    const std::size_t name_at = path.rfind('/') + 1;  // 0 if the path has no directory.
    return env::replace_checked(env, name_at == 0 ? "." : path.substr(0, name_at),
                                path.substr(name_at), encode(inventories));
}

Result<Inventories> read_inventories(env::Env& env, const std::string& path) {
    const Result<std::string> bytes = env::read_checked(env, path);
    Result<Inventories> found =
        bytes ? wire::decode<Inventories>(kInventoryFormat, as_bytes(*bytes), "inventory")
              : Result<Inventories>(bytes.error());
    if (found) return found;
    return Error{Errc::kInvalidArgument,
                 fmt::format("cannot read the inventory {}: {}; use a complete copy of a file that "
                             "--export has written",
                             path, found.error().message)};
}

}  // namespace walrus::recovery

// ObjectStore: immutable objects under one prefix of a bucket, or in one directory.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "walrus/base/bytes.h"
#include "walrus/base/result.h"

namespace walrus::objectstore {

// S3 deletes this many objects in one request.
inline constexpr std::size_t kKeysPerRemoval = 1'000;

struct ByteRange {
    std::uint64_t position = 0;
    std::uint64_t size_bytes = 0;  // It must be positive.
};

struct Listing {
    std::vector<std::string> names = {};  // They are ascending, and do not include the folder.
    bool has_more = false;
};

// A key has the form "FOLDER/NAME".  All methods block, and any thread may call them.  After an
// error other than those named below, a write or a removal may still take effect, even later.
class ObjectStore {
public:
    virtual ~ObjectStore() = default;

    // Stores the whole object durably, or nothing.
    virtual Status put(const std::string& key, std::string_view bytes) = 0;
    // Like put(), but fails with kAlreadyExists if the key exists.  That can be the result of this
    // call's own earlier attempt.  kUnsupported: the store rejects conditional writes.
    // kBusy: another write of the key is running, or was interrupted.
    virtual Status put_if_absent(const std::string& key, std::string_view bytes) = 0;
    // kNotFound: there is no such object.
    virtual Result<std::string> get_whole(const std::string& key) = 0;
    // Fills the buffers with the bytes from `position` on, in one request.  They must not all be
    // empty.  kNotFound.  kCorruption: the object ends before the buffers are full.
    virtual Status read(const std::string& key, std::uint64_t position,
                        std::span<const MutableBytes> buffers) = 0;
    // Returns exactly the bytes of `range`, or the whole object.
    Result<std::string> get(const std::string& key, std::optional<ByteRange> range);
    // Returns the next names in `folder` that are greater than `after`.
    virtual Result<Listing> list(const std::string& folder, const std::string& after) = 0;
    // Deletes up to kKeysPerRemoval objects.  A key that does not exist is no error.
    virtual Status remove(const std::vector<std::string>& keys) = 0;
    // Returns a warning if the store may keep deleted objects as old versions, and otherwise "".
    virtual Result<std::string> check_versioning() = 0;

    // Returns the location as an operator would write it, without a trailing slash.
    virtual const std::string& url() const = 0;
    // Makes running and later calls fail soon with kClosed, so that the process can exit.
    virtual void cancel() = 0;
};

std::uint64_t total_bytes(std::span<const MutableBytes> buffers);
// Returns all names in `folder`.
Result<std::vector<std::string>> list_all(ObjectStore& store, const std::string& folder);
// Deletes any number of objects.
Status remove_all(ObjectStore& store, const std::vector<std::string>& keys);

// Writes, reads, lists and deletes the small object "probes/NAME".  The error names the step that
// failed.  Returns a warning if the store works but lacks conditional writes, and otherwise "".
Result<std::string> probe(ObjectStore& store, const std::string& name);
// Returns true for the names that brokers give to probe(): 16 hexadecimal digits and any suffix.
bool is_probe_name(std::string_view name);

}  // namespace walrus::objectstore

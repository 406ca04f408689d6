// MemoryObjectStore: an ObjectStore in memory, whose requests can fail, be lost or arrive late.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "walrus/objectstore/object_store.h"

namespace walrus::testing {

// Used by one thread.  Stores can share their objects, and have different faults.
class MemoryObjectStore final : public objectstore::ObjectStore {
public:
    using Objects = std::map<std::string, std::string>;
    enum class Fault : std::uint8_t {
        kNone,
        kRejected,      // The request has no effect.
        kResponseLost,  // The request takes effect, but the caller gets an error.
        kLate,          // The caller gets an error, and `on_late` decides when it takes effect.
    };

    explicit MemoryObjectStore(Objects& objects) : objects_(objects) {}

    std::function<Fault(const std::string& key)> fault_of = [](const auto&) {
        return Fault::kNone;
    };
    std::function<void(std::function<void()> effect)> on_late = [](const auto&) {};
    // It is called after an object was written or deleted.
    std::function<void(const std::string& key)> on_change = [](const auto&) {};
    bool rejects_conditional_writes = false;

    Status put(const std::string& key, std::string_view bytes) override {
        return request(key, [this, key, copy = std::string(bytes)] { store(key, copy); });
    }
    Status put_if_absent(const std::string& key, std::string_view bytes) override {
        if (rejects_conditional_writes) return Error{Errc::kUnsupported, "no conditional writes"};
        const bool exists = objects_.contains(key);
        WALRUS_RETURN_IF_ERROR(request(key, [this, key, copy = std::string(bytes)] {
            if (!objects_.contains(key)) store(key, copy);
        }));
        return exists ? Status(Error{Errc::kAlreadyExists, key + " exists"}) : Status();
    }
    Result<std::string> get_whole(const std::string& key) override {
        WALRUS_RETURN_IF_ERROR(request(key, [] {}));
        const auto found = objects_.find(key);
        if (found == objects_.end()) return Error{Errc::kNotFound, key + " does not exist"};
        return found->second;
    }
    Status read(const std::string& key, std::uint64_t position,
                std::span<const MutableBytes> buffers) override {
        const Result<std::string> object = get_whole(key);
        if (!object) return object.error();
        for (const MutableBytes buffer : buffers) {
            if (position + buffer.size() > object->size())
                return Error{Errc::kCorruption, key + " is too short"};
            std::ranges::copy(as_bytes(*object).subspan(position, buffer.size()), buffer.begin());
            position += buffer.size();
        }
        return {};
    }
    Result<objectstore::Listing> list(const std::string& folder,
                                      const std::string& after) override {
        constexpr std::size_t kNamesPerPage = 7;
        WALRUS_RETURN_IF_ERROR(request(folder, [] {}));
        const std::string prefix = folder + "/";
        objectstore::Listing listing;
        for (auto at = objects_.upper_bound(prefix + after);
             at != objects_.end() && at->first.starts_with(prefix) && !listing.has_more; ++at) {
            listing.has_more = listing.names.size() == kNamesPerPage;
            if (!listing.has_more) listing.names.push_back(at->first.substr(prefix.size()));
        }
        return listing;
    }
    Status remove(const std::vector<std::string>& keys) override {
        return request(keys.front(), [this, keys] {
            for (const std::string& key : keys)
                if (objects_.erase(key) > 0) on_change(key);
        });
    }
    Result<std::string> check_versioning() override { return std::string(); }
    const std::string& url() const override { return url_; }
    void cancel() override {}

private:
    void store(const std::string& key, const std::string& bytes) {
        objects_[key] = bytes;
        on_change(key);
    }
    Status request(const std::string& key, std::function<void()> effect) {
        const Fault fault = fault_of(key);
        if (fault == Fault::kLate)
            on_late(std::move(effect));
        else if (fault != Fault::kRejected)
            effect();
        if (fault == Fault::kNone) return {};
        return Error{Errc::kTimeout, "the request for " + key + " has timed out"};
    }

    Objects& objects_;
    const std::string url_ = "memory://bucket";
};

}  // namespace walrus::testing

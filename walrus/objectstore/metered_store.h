// MeteredStore: counts the calls of another ObjectStore.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "walrus/objectstore/object_store.h"

namespace walrus::objectstore {

// A call counts once, however often the store repeats its request.
class MeteredStore final : public ObjectStore {
public:
    enum Operation : std::uint8_t { kPut, kGet, kList, kDelete, kOperations };
    static constexpr std::array<std::string_view, kOperations> kOperationNames = {"put", "get",
                                                                                  "list", "delete"};
    struct Counters {
        std::atomic<std::uint64_t> calls = 0;
        std::atomic<std::uint64_t> errors = 0;
        std::atomic<std::uint64_t> bytes = 0;  // Only successful calls count.
    };

    // `store` must outlive this object.
    explicit MeteredStore(ObjectStore& store) : store_(store) {}

    const Counters& counters(std::size_t operation) const { return counters_.at(operation); }

    Status put(const std::string& key, std::string_view bytes) override {
        return count(kPut, store_.put(key, bytes), bytes.size());
    }
    Status put_if_absent(const std::string& key, std::string_view bytes) override {
        return count(kPut, store_.put_if_absent(key, bytes), bytes.size());
    }
    Status read(const std::string& key, std::uint64_t position,
                std::span<const MutableBytes> buffers) override {
        return count(kGet, store_.read(key, position, buffers), total_bytes(buffers));
    }
    Result<std::string> get_whole(const std::string& key) override {
        Result<std::string> bytes = store_.get_whole(key);
        // Brokers poll for such keys, which are usually absent.
        if (!bytes && bytes.error().code == Errc::kNotFound && key.starts_with("probes/")) {
            ++counters_.at(kGet).calls;
            return bytes;
        }
        const std::size_t size_bytes = bytes ? bytes->size() : 0;
        return count(kGet, std::move(bytes), size_bytes);
    }
    Result<Listing> list(const std::string& folder, const std::string& after) override {
        return count(kList, store_.list(folder, after), 0);
    }
    Status remove(const std::vector<std::string>& keys) override {
        return count(kDelete, store_.remove(keys), 0);
    }
    // The permissions for this call are optional, so its failures are not counted.
    Result<std::string> check_versioning() override { return store_.check_versioning(); }
    const std::string& url() const override { return store_.url(); }
    void cancel() override { store_.cancel(); }

private:
    template <class T>
    Result<T> count(Operation operation, Result<T> result, std::uint64_t bytes) {
        Counters& counters = counters_.at(operation);
        ++counters.calls;
        if (result) counters.bytes += bytes;
        // The caller of a conditional write handles these two.
        if (!result && result.error().code != Errc::kAlreadyExists &&
            (operation != kPut || result.error().code != Errc::kUnsupported))
            ++counters.errors;
        return result;
    }

    ObjectStore& store_;
    std::array<Counters, kOperations> counters_;
};

}  // namespace walrus::objectstore

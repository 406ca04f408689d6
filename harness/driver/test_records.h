// Appends and reads records as text, for the tests of drivers.
#pragma once

#include <gtest/gtest.h>

#include <condition_variable>
#include <mutex>
#include <string>
#include <vector>

#include "harness/driver/driver.h"

namespace walrus::harness::test_records {

using Texts = std::vector<std::string>;

// Counts completions, which come on any thread.
class Completions final : public Completion {
public:
    void done(const Status& status) override {
        const std::lock_guard lock(mutex_);
        ++count_;
        if (!status) errors_.push_back(status.error().to_string());
        changed_.notify_all();
    }

    // Waits until `count` have come; returns the errors among them.
    Texts wait_for(std::size_t count) {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [&] { return count_ >= count; });
        return errors_;
    }

    std::size_t acknowledged() {
        const std::lock_guard lock(mutex_);
        return count_ - errors_.size();
    }

private:
    std::mutex mutex_;
    std::condition_variable changed_;
    std::size_t count_ = 0;
    Texts errors_;
};

inline std::vector<Bytes> bytes_of(const Texts& records) {
    std::vector<Bytes> bytes;
    for (const std::string& record : records) bytes.push_back(walrus::as_bytes(record));
    return bytes;
}

// Appends the records as one unit, and fails the test unless they are acknowledged.
inline void append(Producer& producer, const Texts& records, std::uint32_t topic = 0) {
    const Status status = producer.append(topic, bytes_of(records));
    ASSERT_TRUE(status) << status.error().message;
}

// Does the same with a new producer.
inline void append(System& system, const Texts& records) {
    const auto producer = system.producer(0);
    ASSERT_TRUE(producer) << producer.error().message;
    append(**producer, records);
}

// Returns the records from the reader's position to the end of its topic.
inline Texts read_all(Reader& reader) {
    Texts records;
    for (;;) {
        const auto got = reader.read([&](Bytes record) { records.emplace_back(as_text(record)); });
        EXPECT_TRUE(got) << got.error().message;
        if (!got || *got == 0) return records;
    }
}

inline Texts read_all(System& system, std::uint32_t topic = 0) {
    const auto reader = system.reader(topic);
    EXPECT_TRUE(reader) << reader.error().message;
    return reader ? read_all(**reader) : Texts{};
}

}  // namespace walrus::harness::test_records

#include "walrus/base/log.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <string>
#include <thread>
#include <vector>

namespace walrus {
namespace {

// Returns the start of what `action` writes to stderr.
std::string stderr_of(void (*action)()) {
    const int original = ::dup(STDERR_FILENO);
    std::FILE* const file = std::tmpfile();
    if (file == nullptr) return "no temporary file";
    ::dup2(::fileno(file), STDERR_FILENO);
    action();
    std::fflush(stderr);
    ::dup2(original, STDERR_FILENO);
    std::array<char, 256> text{};
    std::rewind(file);
    const std::size_t size = std::fread(text.data(), 1, text.size(), file);
    std::fclose(file);
    ::close(original);
    return {text.data(), size};
}

class LogTest : public ::testing::Test {
protected:
    ~LogTest() override { set_log_sink({}); }
};

TEST_F(LogTest, IsSilentWithoutASink) {
    const std::string output = stderr_of([] { log(LogLevel::kError, "nobody listens"); });
    EXPECT_EQ(output, "");
}

TEST_F(LogTest, HandsEveryEventToTheSink) {
    std::vector<std::string> seen;
    set_log_sink([&](LogLevel level, std::string_view message) {
        seen.push_back(std::string(log_level_name(level)).append(":").append(message));
    });
    log(LogLevel::kInfo, "one");
    log(LogLevel::kError, "two");
    EXPECT_EQ(seen, (std::vector<std::string>{"info:one", "error:two"}));
}

TEST_F(LogTest, CallsTheSinkOfManyThreadsOneAfterAnother) {
    int count = 0;  // Not atomic: the sanitizers see a call that is not serialised.
    set_log_sink([&](LogLevel, std::string_view) { ++count; });
    std::vector<std::thread> threads;
    for (int i = 0; i < 4; ++i) {
        threads.emplace_back([] {
            for (int n = 0; n < 100; ++n) log(LogLevel::kDebug, "event");
        });
    }
    for (std::thread& thread : threads) thread.join();
    EXPECT_EQ(count, 400);
}

TEST_F(LogTest, WritesOneEscapedLinePerEventToStderr) {
    set_log_sink(stderr_log_sink(LogLevel::kInfo));
    const std::string output = stderr_of([] {
        log(LogLevel::kDebug, "too quiet");
        log(LogLevel::kWarn, "a \"b\"\nc\\\x01");
    });
    EXPECT_EQ(output, "level=warn msg=\"a \\\"b\\\"\\nc\\\\\\x01\"\n");
}

}  // namespace
}  // namespace walrus

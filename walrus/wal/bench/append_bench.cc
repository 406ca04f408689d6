// Appending: writers, windows, batches, sizes, classes, topics.
//
//   append_bench --benchmark_filter=disk --benchmark_repetitions=5
#include <algorithm>
#include <atomic>
#include <memory>
#include <thread>

#include "walrus/base/aligned_buffer.h"
#include "walrus/base/clock.h"
#include "walrus/base/mutex.h"
#include "walrus/env/posix_env.h"
#include "walrus/wal/bench/bench_log.h"

namespace walrus::wal {
namespace {

std::unique_ptr<BenchLog> log_under_test;

DurabilityClass durability_of(std::int64_t arg) {
    return arg == 0 ? DurabilityClass::kProcess : DurabilityClass::kDisk;
}

void open_log(const benchmark::State& state) {
    log_under_test = std::make_unique<BenchLog>(bench_options(durability_of(state.range(0))));
}

void drop_log(const benchmark::State&) {
    log_under_test.reset();
}

void label(benchmark::State& state) {
    state.SetLabel("class=" + std::string(durability_class_name(durability_of(state.range(0)))) +
                   " backend=" + log_under_test->wal().stats().backend);
}

// Closed loop: every writer waits for its own acknowledgement.
void append_single(benchmark::State& state) {
    const std::vector<std::byte> record = bench_bytes(static_cast<std::size_t>(state.range(1)));
    if (state.thread_index() == 0) log_under_test->mark();
    for (auto _ : state)
        if (!log_under_test->wal().append("topic", record)) state.SkipWithError("append failed");
    if (state.thread_index() == 0) {
        log_under_test->report(state);
        label(state);
    }
}

// Tells the longest append: what the ring does not hide of a pause of the disk.  Long enough
// (--benchmark_min_time=2) it goes through several files, each written for the first time.
void append_through_files(benchmark::State& state) {
    const std::vector<std::byte> record = bench_bytes(static_cast<std::size_t>(state.range(1)));
    std::uint64_t longest_ns = 0;
    std::uint64_t before_ns = system_clock().monotonic_ns();
    log_under_test->mark();
    for (auto _ : state) {
        if (!log_under_test->wal().append("topic", record)) state.SkipWithError("append failed");
        const std::uint64_t now_ns = system_clock().monotonic_ns();
        longest_ns = std::max(longest_ns, now_ns - before_ns);
        before_ns = now_ns;
    }
    log_under_test->report(state);
    state.counters["longest_ms"] = static_cast<double>(longest_ns) / 1e6;
    label(state);
}

void append_batch(benchmark::State& state) {
    const std::vector<std::byte> record = bench_bytes(static_cast<std::size_t>(state.range(1)));
    const std::vector<Bytes> batch(static_cast<std::size_t>(state.range(2)), Bytes(record));
    if (state.thread_index() == 0) log_under_test->mark();
    for (auto _ : state)
        if (!log_under_test->wal().append_batch("topic", batch))
            state.SkipWithError("append failed");
    if (state.thread_index() == 0) {
        log_under_test->report(state);
        label(state);
    }
}

// The acknowledgements of one producer.
struct Window {
    Mutex mutex;
    CondVar moved;
    std::uint64_t acknowledged = 0;
    std::uint64_t awaited = 0;

    static void acknowledge(void* context, Offset, const Status& status) {
        auto* window = static_cast<Window*>(context);
        WALRUS_ASSERT(status.has_value());
        const MutexLock lock(window->mutex);
        // Acknowledgements come in bursts; a wake-up for each would cost two context switches each.
        if (++window->acknowledged == window->awaited) window->moved.notify_one();
    }
    void wait_for(std::uint64_t count) {
        MutexLock lock(mutex);
        awaited = count;
        while (acknowledged < count) moved.wait(lock);
    }
    bool reached(std::uint64_t count) {
        const MutexLock lock(mutex);
        return acknowledged >= count;
    }
};

// One producer with so many appends outstanding.
void append_window(benchmark::State& state) {
    const std::vector<std::byte> record = bench_bytes(static_cast<std::size_t>(state.range(1)));
    const auto outstanding = static_cast<std::uint64_t>(state.range(2));
    const Bytes bytes(record);
    Window window;
    std::uint64_t sent = 0;
    log_under_test->mark();
    for (auto _ : state) {
        // A full window is refilled by a quarter at once.
        if (sent >= outstanding && !window.reached(sent - outstanding + 1))
            window.wait_for(sent - outstanding + std::max<std::uint64_t>(1, outstanding / 4));
        if (!log_under_test->wal().append_async("topic", {&bytes, 1},
                                                {&Window::acknowledge, &window}))
            state.SkipWithError("append failed");
        ++sent;
    }
    window.wait_for(sent);
    log_under_test->report(state);
    label(state);
}

// As append_window, by a producer that writes the log itself: no other thread takes part.
void append_driven(benchmark::State& state) {
    const std::vector<std::byte> record = bench_bytes(static_cast<std::size_t>(state.range(1)));
    const auto outstanding = static_cast<std::uint64_t>(state.range(2));
    const Bytes bytes(record);
    Wal& wal = log_under_test->wal();
    auto driver = wal.make_driver([] {});
    if (!driver) return state.SkipWithError(driver.error().message.c_str());
    struct Acks {
        std::uint64_t count = 0;
        static void add(void* self, Offset, const Status& status) {
            WALRUS_ASSERT(status.has_value());
            ++static_cast<Acks*>(self)->count;
        }
    } acks;
    // What a group must have to be written beside another (log_writer_commit.cc).
    const std::uint64_t group = (96 << 10) / record.size() + 1;
    std::uint64_t sent = 0;
    log_under_test->mark();
    for (auto _ : state) {
        while (sent - acks.count >= outstanding) (*driver)->drive_and_wait();
        if (sent % group == 0) (*driver)->drive();
        for (;;) {
            const auto ticket =
                wal.append_async("topic", {&bytes, 1}, {&Acks::add, &acks}, WhenFull::kRefuse);
            if (ticket) break;
            WALRUS_ASSERT(ticket.error().code == Errc::kBusy);
            (*driver)->drive_and_wait();
        }
        ++sent;
    }
    while (acks.count < sent) (*driver)->drive_and_wait();
    log_under_test->report(state);
    label(state);
}

// What the disk takes of the same groups when no log is in the way: `window` records of 800 B in so
// many writes in flight, each durable when it ends, in a file that was written once.  No log with
// that window can be faster.
void device_window(benchmark::State& state) {
    constexpr std::uint64_t kFile = 256 << 20;
    const auto window = static_cast<std::uint64_t>(state.range(0));
    const auto writes = static_cast<std::uint64_t>(state.range(1));
    const std::uint64_t size = align_up(window / writes * 800, env::kBlockSize);
    const std::vector<std::byte> noise = bench_bytes(kFile / 64);
    const AlignedBuffer buffer(noise.size());
    std::copy(noise.begin(), noise.end(), buffer.data());

    env::Env& env = env::posix_env();
    const std::string path = "walrus_bench_device";
    auto file = env.open(path, {.create = true, .direct = true});
    auto queue = env.open_queue(env::QueueKind::kUring, writes);
    if (!file || !queue) return state.SkipWithError("needs O_DIRECT and io_uring");
    for (std::uint64_t at = 0; at < kFile; at += buffer.size())
        WALRUS_ASSERT((*file)->write_at(buffer.span(), at, env::Durability::kNone));
    WALRUS_ASSERT((*file)->sync_data());

    std::vector<env::IoRequest> requests(writes);
    std::uint64_t position = 0;
    const auto submit = [&](env::IoRequest& request) {
        request.file = file->get();
        request.bytes = buffer.span().first(size);
        request.position = position;
        request.durability = env::Durability::kData;
        position = position + 2 * size > kFile ? 0 : position + size;
        (*queue)->submit(request);
    };
    for (env::IoRequest& request : requests) submit(request);
    for (auto _ : state) {
        env::IoRequest* done = (*queue)->complete(true);
        WALRUS_ASSERT(done->status);
        submit(*done);
    }
    while ((*queue)->complete(true) != nullptr) {
    }
    const auto records = static_cast<double>(state.iterations() * (window / writes));
    state.counters["records"] = benchmark::Counter(records, benchmark::Counter::kIsRate);
    static_cast<void>(env.remove(path));
}

// Each writer goes round its share of the topics.
void append_topics(benchmark::State& state) {
    const std::vector<std::byte> record = bench_bytes(800);
    const auto topics = static_cast<std::size_t>(state.range(1));
    std::vector<std::string> names;
    for (std::size_t i = 0; i < topics; ++i) names.push_back("topic-" + std::to_string(i));
    auto at = static_cast<std::size_t>(state.thread_index());
    if (state.thread_index() == 0) log_under_test->mark();
    for (auto _ : state) {
        if (!log_under_test->wal().append(names[at % topics], record))
            state.SkipWithError("append failed");
        at += static_cast<std::size_t>(state.threads());
    }
    if (state.thread_index() == 0) {
        log_under_test->report(state);
        label(state);
    }
}

constexpr std::int64_t kProcessClass = 0;
constexpr std::int64_t kDiskClass = 1;

constexpr auto kWriters = [](auto* bench) {
    for (const int threads : {1, 2, 10, 64, 256}) bench->Threads(threads);
    bench->UseRealTime()->Setup(open_log)->Teardown(drop_log);
};

constexpr auto kOnce = [](auto* bench) {
    bench->UseRealTime()->Setup(open_log)->Teardown(drop_log);
};

BENCHMARK(append_single)->ArgNames({"disk", "size"})->Args({kProcessClass, 800})->Apply(kWriters);
BENCHMARK(append_single)->ArgNames({"disk", "size"})->Args({kDiskClass, 800})->Apply(kWriters);
BENCHMARK(append_single)
    ->ArgNames({"disk", "size"})
    ->ArgsProduct({{kProcessClass, kDiskClass}, {100, 4 << 10, 64 << 10}})
    ->Apply(kOnce);
BENCHMARK(append_through_files)
    ->ArgNames({"disk", "size"})
    ->Args({kProcessClass, 800})
    ->Apply(kOnce);
BENCHMARK(append_batch)
    ->ArgNames({"disk", "size", "batch"})
    ->ArgsProduct({{kProcessClass, kDiskClass}, {800}, {1, 16, 256}})
    ->Apply(kOnce);
BENCHMARK(append_window)
    ->ArgNames({"disk", "size", "window"})
    ->ArgsProduct({{kDiskClass}, {800}, {1, 64, 512}})
    ->Apply(kOnce);
BENCHMARK(append_driven)
    ->ArgNames({"disk", "size", "window"})
    ->ArgsProduct({{kDiskClass}, {800}, {1, 64, 512}})
    ->Apply(kOnce);
BENCHMARK(device_window)
    ->ArgNames({"window", "writes"})
    ->Args({1, 1})
    ->ArgsProduct({{64, 512}, {1, 2}})
    ->UseRealTime();
BENCHMARK(append_topics)
    ->ArgNames({"disk", "topics"})
    ->ArgsProduct({{kDiskClass}, {1, 100, 10'000}})
    ->Threads(64)
    ->Apply(kOnce);
BENCHMARK(append_topics)
    ->ArgNames({"disk", "topics"})
    ->ArgsProduct({{kProcessClass}, {1, 100, 10'000}})
    ->Apply(kOnce);

}  // namespace
}  // namespace walrus::wal

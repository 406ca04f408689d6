// walrus-engine-load: loads the storage engine that it was built with, for `walrus-harness gate`.
//
// Uses the engine's public headers only, so that the same text compiles with any revision.  Orders
// come as lines on standard input, answers go as lines to descriptor 3:
//
//   open DIRECTORY CLASS BACKEND NAME=NUMBER ...   ready PID
//   append RECORDS BYTES                           done RECORDS NANOSECONDS 0
//   load KIND NAME=NUMBER ...                      done RECORDS NANOSECONDS MEDIAN_LATENCY all NS
//   COUNT ...
//
// A load lasts until all its appends are acknowledged.  The pairs after "all" are the histogram of
// their latencies.  A closed load has latencies only with timed=1.
// KIND is closed, window or open.  "error TEXT" answers what went wrong.  It ends with its input.
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <type_traits>
#include <vector>

#include "walrus/base/clock.h"
#include "walrus/base/random.h"
#include "walrus/wal/wal.h"

namespace {

using walrus::Bytes;
using walrus::Result;
using walrus::Status;

constexpr int kAnswers = 3;
constexpr std::uint64_t kPreparedWithinNs = 30'000'000'000;
constexpr std::uint64_t kSecondNs = 1'000'000'000;
constexpr std::size_t kSizes = 64;  // Of records whose size is drawn.

// Counts latencies, which it rounds to their eight highest bits.
class Latencies {
public:
    void record(std::uint64_t ns) {
        const auto shift = static_cast<std::uint64_t>(std::bit_width(ns / kRow));
        ++counts_[shift * kRow + (ns >> shift)];
    }

    void add(const Latencies& other) {
        for (std::size_t i = 0; i < counts_.size(); ++i) counts_[i] += other.counts_[i];
    }

    // Returns "MEDIAN all NS COUNT ...".
    std::string text() const {
        std::uint64_t total = 0, below = 0, median_ns = 0;
        for (const std::uint64_t count : counts_) total += count;
        std::ostringstream pairs;
        for (std::size_t i = 0; i < counts_.size(); ++i) {
            if (counts_[i] == 0) continue;
            const std::uint64_t ns = (i % kRow) << (i / kRow);
            if (below <= total / 2) median_ns = ns;
            below += counts_[i];
            pairs << ' ' << ns << ' ' << counts_[i];
        }
        return std::to_string(median_ns) + " all" + pairs.str();
    }

private:
    static constexpr std::uint64_t kRow = 256;
    std::vector<std::uint64_t> counts_ = std::vector<std::uint64_t>(57 * kRow);
};

struct Done {
    std::uint64_t records = 0;
    std::uint64_t ns = 0;
    std::string latencies = "0";
};

// "writers=4 batch=1": what is not given is 0.
using Numbers = std::map<std::string, std::uint64_t>;

Numbers read_numbers(std::istream& order) {
    Numbers numbers;
    for (std::string word; order >> word;) {
        const std::size_t equals = word.find('=');
        if (equals == std::string::npos) continue;
        numbers[word.substr(0, equals)] = std::strtoull(word.c_str() + equals + 1, nullptr, 10);
    }
    return numbers;
}

std::uint64_t now_ns() {
    return walrus::system_clock().monotonic_ns();
}

void nap(std::uint64_t ns) {
    ::usleep(static_cast<useconds_t>(ns / 1000));
}

void nap_until(std::uint64_t moment_ns) {
    const std::uint64_t ns = now_ns();
    if (ns < moment_ns) nap(moment_ns - ns);
}

std::string topic_name(std::uint64_t topic) {
    return "load-" + std::to_string(topic);
}

// Bytes that do not compress well.
std::vector<std::byte> payload(std::size_t bytes) {
    walrus::SeededRandom random(bytes);
    std::vector<std::byte> payload(bytes);
    for (std::byte& byte : payload) byte = static_cast<std::byte>(random.next());
    return payload;
}

struct Load {
    std::string kind;
    Numbers numbers;
    std::vector<std::string> topics;
    std::vector<std::vector<std::byte>> payloads;  // Sizes from the smallest to the largest, mixed.
    std::uint64_t begin_ns = 0;                    // Of the window.
    std::uint64_t end_ns = 0;

    std::uint64_t operator[](const std::string& name) const {
        const auto found = numbers.find(name);
        return found == numbers.end() ? 0 : found->second;
    }
};

// One append in flight.
struct Flight {
    std::atomic<bool> pending{false};
    std::uint64_t due_ns = 0;
    std::uint64_t acked_ns = 0;
    std::uint64_t records = 0;
    std::atomic<std::uint64_t>* acknowledged = nullptr;
    Status status;

    static void done(void* context, walrus::Offset, const Status& status) {
        auto& flight = *static_cast<Flight*>(context);
        flight.acked_ns = now_ns();
        if (status) {
            flight.acknowledged->fetch_add(flight.records, std::memory_order_relaxed);
        } else {
            flight.status = status;
        }
        flight.pending.store(false, std::memory_order_release);
        flight.pending.notify_one();
    }
};

class Writer {
public:
    Writer(walrus::wal::Wal& log, const Load& load, std::uint64_t index)
        : log_(log), load_(load), index_(index), batch_(load["batch"]) {}

    void run(const std::atomic<bool>& stop) {
        if (load_.kind == "closed") {
            write_one_by_one(stop);
        } else {
            write_in_flight(stop);
        }
        finished_ns_ = now_ns();
    }

    std::uint64_t records() const { return records_.load(std::memory_order_relaxed); }
    const Status& status() const { return status_; }
    const Latencies& latencies() const { return latencies_; }
    std::uint64_t finished_ns() const { return finished_ns_; }

private:
    const std::string& next_topic() { return load_.topics[(index_ + sent_) % load_.topics.size()]; }

    const std::vector<Bytes>& next_batch() {
        batch_records_.clear();
        for (std::uint64_t i = 0; i < batch_; ++i) {
            batch_records_.push_back(load_.payloads[next_payload_++ % load_.payloads.size()]);
        }
        return batch_records_;
    }

    void write_one_by_one(const std::atomic<bool>& stop) {
        const std::uint64_t slower = load_["slower_percent"];
        const bool timed = load_["timed"] != 0;
        const bool plain = batch_ == 1 && load_.payloads.size() == 1;
        for (; !stop.load(std::memory_order_relaxed); ++sent_) {
            const std::uint64_t begin_ns = slower == 0 && !timed ? 0 : now_ns();
            const auto appended = plain         ? log_.append(next_topic(), load_.payloads.front())
                                  : batch_ == 1 ? log_.append(next_topic(), next_batch().front())
                                                : log_.append_batch(next_topic(), next_batch());
            if (!appended) {
                status_ = appended.error();
                return;
            }
            records_.fetch_add(batch_, std::memory_order_relaxed);
            if (timed) latencies_.record(now_ns() - begin_ns);
            if (slower > 0) burn((now_ns() - begin_ns) * slower / 100);
        }
    }

    // The deliberate delay of a calibration: processor time.
    static void burn(std::uint64_t ns) {
        const std::uint64_t until_ns = now_ns() + ns;
        while (now_ns() < until_ns) {
        }
    }

    // A place is used again when the append that had it is acknowledged.
    void write_in_flight(const std::atomic<bool>& stop) {
        const std::uint64_t places = std::max<std::uint64_t>(1, load_["outstanding"]);
        const std::unique_ptr<Flight[]> flights(new Flight[places]);
        const bool open = load_.kind == "open";
        // By default the kernel may wake a sleeper 50 us late.
        if (open) ::prctl(PR_SET_TIMERSLACK, 1UL, 0UL, 0UL, 0UL);
        std::uint64_t last_ns = now_ns();
        for (; status_; ++sent_) {
            // An open load also sends the appends that became due during a stall.
            if (open ? due_ns(sent_) >= load_.end_ns : stop.load(std::memory_order_relaxed)) break;
            Flight& flight = flights[sent_ % places];
            // A full window is refilled by a quarter at once, not one by one.
            if (!open && flight.pending.load(std::memory_order_acquire)) {
                land(flights[(sent_ + std::max<std::uint64_t>(1, places / 4) - 1) % places]);
            }
            harvest(flight);
            flight.due_ns = open ? due_ns(sent_) : now_ns();
            if (open) nap_until(flight.due_ns);
            if (const std::uint64_t slower = load_["slower_percent"]; slower > 0) {
                burn((open ? latency_ns_ : now_ns() - last_ns) * slower / 100);
            }
            if (status_) send(flight);
            last_ns = now_ns();
        }
        for (std::uint64_t i = 0; i < places; ++i) harvest(flights[i]);
    }

    // Writers take turns at equal distances.
    std::uint64_t due_ns(std::uint64_t append) const {
        const double appends = static_cast<double>(append * load_["writers"] + index_);
        const double per_s = static_cast<double>(load_["rate_per_s"]) / static_cast<double>(batch_);
        return load_.begin_ns + static_cast<std::uint64_t>(appends * kSecondNs / per_s);
    }

    void send(Flight& flight) {
        flight.records = batch_;
        flight.acknowledged = &records_;
        flight.pending.store(true, std::memory_order_relaxed);
        const auto ticket = log_.append_async(next_topic(), next_batch(), {&Flight::done, &flight});
        if (ticket) return;
        flight.pending.store(false, std::memory_order_relaxed);
        flight.due_ns = 0;
        status_ = ticket.error();
    }

    static void land(const Flight& flight) { flight.pending.wait(true, std::memory_order_acquire); }

    void harvest(Flight& flight) {
        land(flight);
        if (status_ && !flight.status) status_ = flight.status;
        if (flight.due_ns == 0) return;  // Never sent.
        latency_ns_ = std::max(flight.acked_ns, flight.due_ns) - flight.due_ns;
        latencies_.record(latency_ns_);
        flight.due_ns = 0;
    }

    walrus::wal::Wal& log_;
    const Load& load_;
    const std::uint64_t index_;
    const std::uint64_t batch_;
    // On a cache line of its own: writers do not slow each other down by counting.
    alignas(64) std::atomic<std::uint64_t> records_{0};
    alignas(64) Status status_;
    std::uint64_t sent_ = 0;
    std::uint64_t next_payload_ = 0;
    std::uint64_t latency_ns_ = 0;  // Of the append that was harvested last.
    std::uint64_t finished_ns_ = 0;
    Latencies latencies_;
    std::vector<Bytes> batch_records_;
};

class Engine {
public:
    // Returns when the next log files are ready, as those of a log are that has been open longer.
    Status open(std::istream& order) {
        walrus::wal::Options options;
        std::string durability, backend;
        order >> options.data_dir >> durability >> backend;
        const auto parsed_class = walrus::wal::parse_durability_class(durability);
        if (!parsed_class) return parsed_class.error();
        const auto parsed_backend = walrus::wal::parse_backend(backend);
        if (!parsed_backend) return parsed_backend.error();
        options.durability = *parsed_class;
        options.backend = *parsed_backend;
        set_numbers(read_numbers(order), options);
        auto log = walrus::wal::Wal::open(options);
        if (!log) return std::move(log).error();
        log_ = std::move(*log);
        const std::uint64_t until_ns = now_ns() + kPreparedWithinNs;
        while (log_->stats().files_prepared < options.prepared_files && now_ns() < until_ns) {
            nap(1'000'000);
        }
        return {};
    }

    // One after the other, on this thread.
    Result<Done> append(std::istream& order) {
        std::uint64_t records = 0, bytes = 0;
        order >> records >> bytes;
        const std::vector<std::byte> record = payload(bytes);
        const std::string topic = topic_name(0);
        if (const Status made = log_->create_topic(topic); !made) return made.error();
        const std::uint64_t begin_ns = now_ns();
        for (std::uint64_t i = 0; i < records; ++i) {
            const auto appended = log_->append(topic, record);
            if (!appended) return appended.error();
        }
        return Done{.records = records, .ns = now_ns() - begin_ns};
    }

    Result<Done> load(std::istream& order) {
        Load load;
        order >> load.kind;
        load.numbers = read_numbers(order);
        const std::uint64_t least = load["payload_bytes"];
        const std::uint64_t spread = std::max(load["payload_bytes_max"], least) - least;
        for (std::size_t i = 0; i < (spread == 0 ? 1 : kSizes); ++i) {
            // 37 and 64 have no common divisor: every size comes once.
            load.payloads.push_back(payload(least + spread * (i * 37 % kSizes) / (kSizes - 1)));
        }
        for (std::uint64_t i = 0; i < std::max<std::uint64_t>(1, load["topics"]); ++i) {
            load.topics.push_back(topic_name(i));
            if (const Status made = log_->create_topic(load.topics.back()); !made) {
                return made.error();
            }
        }
        return run(load);
    }

private:
    static void set_numbers(const Numbers& numbers, walrus::wal::Options& options) {
        const auto set = [&](const char* name, auto& option) {
            const auto found = numbers.find(name);
            if (found == numbers.end()) return;
            option = static_cast<std::remove_reference_t<decltype(option)>>(found->second);
        };
        set("file_size", options.file_size);
        set("ring_size", options.ring_size);
        set("shards", options.shards);
        set("prepared_files", options.prepared_files);
        set("spare_files", options.spare_files);
        set("sync_interval_ms", options.sync_interval_ms);
        set("read_ahead", options.read_ahead_bytes);
        set("index_cache", options.index_cache_bytes);
    }

    Result<Done> run(Load& load) {
        std::atomic<bool> stop = false;
        std::vector<std::unique_ptr<Writer>> writers;
        for (std::uint64_t i = 0; i < load["writers"]; ++i) {
            writers.push_back(std::make_unique<Writer>(*log_, load, i));
        }
        // Starting the threads is not part of the load.
        load.begin_ns = now_ns() + 1'000'000 + 50'000 * writers.size();
        load.end_ns = load.begin_ns + load["duration_ns"];
        std::vector<std::thread> threads;
        for (const auto& writer : writers) {
            threads.emplace_back([&writer = *writer, &load, &stop] {
                nap_until(load.begin_ns);
                writer.run(stop);
            });
        }
        nap_until(load.end_ns);
        stop = true;
        for (std::thread& thread : threads) thread.join();
        Latencies latencies;
        std::uint64_t records = 0, finished_ns = load.end_ns;
        for (const auto& writer : writers) {
            if (!writer->status()) return writer->status().error();
            records += writer->records();
            finished_ns = std::max(finished_ns, writer->finished_ns());
            latencies.add(writer->latencies());
        }
        return Done{
            .records = records, .ns = finished_ns - load.begin_ns, .latencies = latencies.text()};
    }

    std::unique_ptr<walrus::wal::Wal> log_;
};

void answer(const std::string& line) {
    ::dprintf(kAnswers, "%s\n", line.c_str());
}

void obey(Engine& engine, const std::string& line) {
    std::istringstream order(line);
    std::string verb;
    order >> verb;
    if (verb == "open") {
        const Status opened = engine.open(order);
        return answer(opened ? "ready " + std::to_string(::getpid())
                             : "error " + opened.error().to_string());
    }
    const auto done = verb == "append" ? engine.append(order) : engine.load(order);
    answer(done ? "done " + std::to_string(done->records) + " " + std::to_string(done->ns) + " " +
                      done->latencies
                : "error " + done.error().to_string());
}

}  // namespace

int main() {
    Engine engine;
    for (std::string line; std::getline(std::cin, line);) obey(engine, line);
    // As a crash: what is measured is over, and closing would only take time.
    std::_Exit(0);
}

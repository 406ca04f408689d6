// The parent sends the lines "create", "read", "append RECORD" and "stop".  The child responds to
// its start and to each line with a JSON object, which has "error" and "records".
#include <fmt/format.h>

#include <filesystem>
#include <iostream>
#include <nlohmann/json.hpp>
#include <optional>
#include <tuple>

#include "harness/resilience/crash_points/subject.h"
#include "harness/runner/child.h"
#include "harness/runner/child_process.h"
#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

class EngineSubject final : public Subject {
public:
    EngineSubject(const Job& job, std::string log_path)
        : job_line_(nlohmann::json(job).dump()), log_path_(std::move(log_path)) {}

    Status start(std::uint64_t timeout_ms) override {
        std::error_code ignored;
        std::filesystem::remove(log_path_, ignored);
        auto started = ChildProcess::start("/proc/self/exe", log_path_);
        if (!started) return std::move(started).error();
        child_.emplace(std::move(*started));
        return tell(job_line_, timeout_ms);
    }
    Status create_topic(std::uint64_t timeout_ms) override { return tell("create", timeout_ms); }
    Result<RecordNumbers> read(std::uint64_t timeout_ms) override {
        return ask("read", timeout_ms);
    }
    Status append(std::uint64_t begin, std::uint64_t end, const OnAcknowledged& on_acknowledged,
                  std::uint64_t timeout_ms) override {
        for (std::uint64_t record = begin; record < end; ++record) {
            WALRUS_RETURN_IF_ERROR(tell(fmt::format("append {}", record), timeout_ms));
            on_acknowledged(record);
        }
        return {};
    }
    void stop(std::uint64_t timeout_ms) override { std::ignore = tell("stop", timeout_ms); }
    std::string kill() override {
        child_.reset();
        return read_whole_file(log_path_).value_or("");
    }
    Status check_client() override { return {}; }
    Traits traits() const override { return {}; }

private:
    Result<RecordNumbers> ask(const std::string& request, std::uint64_t timeout_ms) {
        if (!child_) return Error{Errc::kClosed, "the engine is not running"};
        WALRUS_RETURN_IF_ERROR(child_->send_line(request + "\n"));
        const auto line = child_->read_line(timeout_ms);
        if (!line) {
            child_.reset();  // A late response would be taken for that of the next request.
            return line.error();
        }
        const auto response = nlohmann::json::parse(*line, nullptr, false);
        std::string error = response.is_object() ? response.value("error", "") : *line;
        if (!error.empty()) return Error{Errc::kIo, std::move(error)};
        return response.value("records", RecordNumbers());
    }
    Status tell(const std::string& request, std::uint64_t timeout_ms) {
        const auto response = ask(request, timeout_ms);
        return response ? Status() : response.error();
    }

    const std::string job_line_;
    const std::string log_path_;
    std::optional<ChildProcess> child_;
};

Status respond_to_parent(const Status& status, const RecordNumbers& records = {}) {
    const nlohmann::json response = {{"error", status ? "" : printable(status.error().to_string())},
                                     {"records", records}};
    return write_all(kAnswerDescriptor, response.dump() + "\n");
}

Status append_to_engine(System& system, std::unique_ptr<Producer>& producer,
                        const std::string& value) {
    if (producer == nullptr) {
        // An engine's driver learns the names of its topics from this call.
        WALRUS_RETURN_IF_ERROR(system.create_topics(1));
        auto made = system.producer(0);
        if (!made) return std::move(made).error();
        producer = std::move(*made);
    }
    const Bytes bytes = as_bytes(value);
    return producer->append(0, {&bytes, 1});
}

}  // namespace

std::unique_ptr<Subject> make_engine_subject(const Job& job, std::string log_path) {
    return std::make_unique<EngineSubject>(job, std::move(log_path));
}

Status serve_engine(const Registry& registry, const Job& job, NumberedRecords records) {
    const auto opened = open_system(registry, job);
    if (!opened) return respond_to_parent(opened.error());
    System& system = **opened;
    std::unique_ptr<Producer> producer;
    Status sent = respond_to_parent({});
    for (std::string verb; sent && std::cin >> verb;) {
        if (verb == "create") {
            sent = respond_to_parent(system.create_topics(1));
        } else if (verb == "read") {
            const auto read = read_record_numbers(system, records, UINT64_MAX);
            sent = read ? respond_to_parent({}, *read) : respond_to_parent(read.error());
        } else if (std::uint64_t record = 0; verb == "append" && std::cin >> record) {
            sent = respond_to_parent(append_to_engine(system, producer, records.value_of(record)));
        } else {
            producer.reset();
            sent = respond_to_parent(system.stop());
        }
    }
    return sent;
}

}  // namespace walrus::harness

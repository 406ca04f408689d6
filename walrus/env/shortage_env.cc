#include "walrus/env/shortage_env.h"

#include <string>
#include <utility>
#include <vector>

namespace walrus::env {
namespace {

template <class Outcome>
Outcome as_no_space(Outcome outcome) {
    if (outcome || outcome.error().code != Errc::kResourceExhausted) return outcome;
    return Error{Errc::kNoSpace, outcome.error().message};
}

class ShortageEnv final : public Env {
public:
    explicit ShortageEnv(Env& disk) : disk_(disk) {}

    Result<std::unique_ptr<File>> open(const std::string& path, OpenFlags flags) override {
        return as_no_space(disk_.open(path, flags));
    }
    Status rename(const std::string& from, const std::string& to) override {
        return as_no_space(disk_.rename(from, to));
    }
    Status remove(const std::string& path) override { return as_no_space(disk_.remove(path)); }
    Result<std::vector<std::string>> list(const std::string& directory) override {
        return as_no_space(disk_.list(directory));
    }
    Status create_dirs(const std::string& directory) override {
        return as_no_space(disk_.create_dirs(directory));
    }
    Status sync_dir(const std::string& directory) override {
        return as_no_space(disk_.sync_dir(directory));
    }
    Result<std::unique_ptr<MappedRing>> map_ring(const std::string& path,
                                                 std::uint64_t size) override {
        return as_no_space(disk_.map_ring(path, size));
    }
    std::string machine_run() const override { return disk_.machine_run(); }
    // The WAL writes without a queue if it cannot get one.
    Result<std::unique_ptr<IoQueue>> open_queue(QueueKind kind, std::size_t depth) override {
        return disk_.open_queue(kind, depth);
    }

private:
    Env& disk_;
};

}  // namespace

std::unique_ptr<Env> report_shortages_as_no_space(Env& disk) {
    return std::make_unique<ShortageEnv>(disk);
}

}  // namespace walrus::env

#include "harness/gate/history_record.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {
namespace {

nlohmann::json gate_record_json(const GateResult& result) {
    const auto only = [](const nlohmann::json& object, std::initializer_list<const char*> keys) {
        nlohmann::json kept;
        for (const char* key : keys) kept[key] = object.at(key);
        return kept;
    };
    const nlohmann::json all = gate_json(result);
    nlohmann::json record = only(all, {"schema", "verdict", "started_at", "elapsed_ns", "counted"});
    for (const char* side : {"base", "head"}) record[side] = only(all.at(side), {"commit"});
    for (nlohmann::json& program : record.at("counted")) program = only(program, {"name", "costs"});
    record["rows"] = nlohmann::json::array();
    for (const nlohmann::json& row : all.at("rows")) {
        if (!row.value("left_out", "").empty() || !row.value("failed", "").empty()) continue;
        record["rows"].push_back(only(row, {"id", "name", "workload", "lower_is_better", "bar",
                                            "accepted", "verdict", "change", "head_shown"}));
    }
    if (result.anchor) record["anchor"] = gate_record_json(*result.anchor);
    return record;
}

}  // namespace

Status keep_in_history(const GateResult& result, const std::string& history,
                       const std::string& run_name) {
    const bool has_commits = !result.base.commit.empty() && !result.head.commit.empty();
    if (history.empty() || !has_commits || result.base.commit == result.head.commit ||
        result.interrupted || result.end() == GateEnd::kNothing) {
        return {};
    }
    WALRUS_RETURN_IF_ERROR(make_directories(history));
    return write_whole_file(
        fmt::format("{}/{}-{}.gate.json", history, result.head.commit, run_name),
        gate_record_json(result).dump() + "\n");
}

}  // namespace walrus::harness

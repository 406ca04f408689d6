#include "harness/gate/calibration_file.h"

#include <fmt/format.h>

#include <filesystem>
#include <nlohmann/json.hpp>
#include <system_error>

#include "harness/driver/file_descriptor.h"
#include "harness/driver/secrets.h"
#include "harness/report/bundle.h"
#include "harness/scenario/scenario_json.h"

namespace walrus::harness {
namespace {

constexpr const char* kCalibrationSchema = "walrus.gate-calibration/v1";

constexpr std::size_t kMinCalibrationPairs = 10;
constexpr std::size_t kKeptPairs = 400;  // Older pairs describe an older state of the machine.

void add_pairs(const std::vector<double>& from, std::vector<double>& to) {
    to.insert(to.end(), from.begin(), from.end());
    if (to.size() > kKeptPairs) {
        to.erase(to.begin(), to.end() - static_cast<std::ptrdiff_t>(kKeptPairs));
    }
}

// Older files have neither pairs nor slowed builds.
KnownErrors known_errors_from(const nlohmann::json& row) {
    KnownErrors known;
    known.rates = {.false_alarms = row.at("false_alarms").get<double>(),
                   .finds_loss = row.at("finds_loss").get<double>(),
                   .slower_percent = row.value("slower_percent", 0u),
                   .slower_lost = row.value("slower_lost", 0.0),
                   .finds_slower = row.value("finds_slower", 0.0),
                   .pairs = row.at("pairs").get<std::uint32_t>()};
    known.pairs = {.equal = row.value("equal", std::vector<double>{}),
                   .slowed = row.value("slowed", std::vector<double>{}),
                   .slower_percent = known.rates.slower_percent};
    return known;
}

}  // namespace

std::string workload_key(const GateRow& row) {
    // Even a hash of a password could be used to guess the password.
    const nlohmann::json identity = {{"driver", row.system.driver},
                                     {"settings", mask_secrets(row.system.settings)},
                                     {"row_settings", mask_secrets(row.row.settings)},
                                     {"measure", measure_name(row.row.measure)},
                                     {"durability", durability_name(row.row.durability)},
                                     {"workload", row.row.workload},
                                     {"method", "totals of a pair"}};
    return row.id + "-" + sha256_hex(identity.dump()).substr(0, 12);
}

std::string add_calibration(KnownErrors& known, const CalibrationPairs& measured, double bar,
                            const SessionRules& rules, Random& random) {
    add_pairs(measured.equal, known.pairs.equal);
    add_pairs(measured.slowed, known.pairs.slowed);
    known.pairs.slower_percent = measured.slower_percent;
    if (known.pairs.equal.size() < kMinCalibrationPairs) {
        return fmt::format("has {} pairs but needs {}; run --calibrate again to add more",
                           known.pairs.equal.size(), kMinCalibrationPairs);
    }
    known.rates = calibrate(known.pairs, bar, rules, random);
    return "";
}

Result<Calibrations> read_calibrations(const std::string& path) {
    std::error_code error;
    if (!std::filesystem::exists(path, error)) return Calibrations{};
    const auto text = read_whole_file(path);
    if (!text) return text.error();
    Calibrations calibrations;
    try {
        const nlohmann::json document = nlohmann::json::parse(*text);
        if (document.at("schema") != kCalibrationSchema) {
            return Error{Errc::kCorruption, path + ": the schema is not " + kCalibrationSchema};
        }
        for (const auto& [key, row] : document.at("rows").items()) {
            calibrations[key] = known_errors_from(row);
        }
    } catch (const nlohmann::json::exception& problem) {
        return Error{Errc::kCorruption, fmt::format("{}: {}", path, problem.what())};
    }
    return calibrations;
}

Status write_calibrations(const std::string& path, const Calibrations& calibrations) {
    nlohmann::json rows = nlohmann::json::object();
    for (const auto& [key, known] : calibrations) {
        rows[key] = {{"false_alarms", known.rates.false_alarms},
                     {"finds_loss", known.rates.finds_loss},
                     {"slower_percent", known.rates.slower_percent},
                     {"slower_lost", known.rates.slower_lost},
                     {"finds_slower", known.rates.finds_slower},
                     {"pairs", known.rates.pairs},
                     {"equal", known.pairs.equal},
                     {"slowed", known.pairs.slowed}};
    }
    const nlohmann::json document = {{"schema", kCalibrationSchema}, {"rows", rows}};
    std::error_code error;
    std::filesystem::create_directories(std::filesystem::path(path).parent_path(), error);
    return write_whole_file(path, document.dump(1) + "\n");
}

}  // namespace walrus::harness

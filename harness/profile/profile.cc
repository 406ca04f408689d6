#include "harness/profile/profile.h"

#include <fmt/format.h>

#include <filesystem>
#include <nlohmann/json.hpp>

#include "harness/driver/file_descriptor.h"
#include "walrus/base/printable.h"

namespace walrus::harness {
namespace {

constexpr const char* kProfileSchema = "walrus.profile/v1";
constexpr const char* kIndexPath = "profile/profile.json";

Result<std::vector<Profile>> parse_index(const std::string& text) {
    std::vector<Profile> profiles;
    try {
        const nlohmann::json index = nlohmann::json::parse(text);
        if (index.at("schema") != kProfileSchema) {
            return Error{Errc::kCorruption,
                         fmt::format("{}: is not a {} document", kIndexPath, kProfileSchema)};
        }
        for (const nlohmann::json& entry : index.at("profiles")) {
            Profile& profile = profiles.emplace_back();
            entry.at("row").get_to(profile.row);
            entry.at("system").get_to(profile.system);
            entry.at("unit").get_to(profile.unit);
            entry.at("work").get_to(profile.work);
            entry.at("window_ns").get_to(profile.window_ns);
            entry.at("period_ns").get_to(profile.period_ns);
            entry.at("has_kernel").get_to(profile.has_kernel);
            entry.at("error").get_to(profile.error);
            entry.at("notes").get_to(profile.notes);
        }
    } catch (const nlohmann::json::exception& error) {
        return Error{Errc::kCorruption, fmt::format("{}: {}", kIndexPath, error.what())};
    }
    return profiles;
}

}  // namespace

std::string folded_path(std::size_t index, const Profile& profile) {
    constexpr std::size_t kMaxWordBytes = 60;
    std::string name = fmt::format("{}-", index + 1);
    for (const char c : fmt::format("{}-{}", profile.row.substr(0, kMaxWordBytes),
                                    profile.system.substr(0, kMaxWordBytes))) {
        if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')) {
            name += c;
        } else if (!name.ends_with('-')) {
            name += '-';
        }
    }
    return fmt::format("profile/{}.folded", name);
}

Status check_all_recorded(const std::vector<Profile>& profiles) {
    for (const Profile& profile : profiles) {
        if (profile.error.empty()) continue;
        return Error{Errc::kIo, printable(fmt::format("cannot profile {} / {}: {}", profile.row,
                                                      profile.system, profile.error))};
    }
    return {};
}

Status save_profiles(const std::string& bundle, const std::vector<Profile>& profiles) {
    // A gate can write to the same directory again.
    const auto earlier = load_profiles(bundle).value_or(std::vector<Profile>());
    for (std::size_t i = 0; i < earlier.size(); ++i) {
        std::error_code ignored;
        std::filesystem::remove(fmt::format("{}/{}", bundle, folded_path(i, earlier[i])), ignored);
    }
    WALRUS_RETURN_IF_ERROR(make_directories(bundle + "/profile"));
    nlohmann::json entries = nlohmann::json::array();
    for (const Profile& profile : profiles) {
        const std::string path = folded_path(entries.size(), profile);
        WALRUS_RETURN_IF_ERROR(
            write_whole_file(fmt::format("{}/{}", bundle, path), folded_text(profile.stacks)));
        entries.push_back({{"row", profile.row},
                           {"system", profile.system},
                           {"stacks", path},
                           {"unit", profile.unit},
                           {"work", profile.work},
                           {"window_ns", profile.window_ns},
                           {"period_ns", profile.period_ns},
                           {"has_kernel", profile.has_kernel},
                           {"error", profile.error},
                           {"notes", profile.notes}});
    }
    const nlohmann::json index = {{"schema", kProfileSchema}, {"profiles", entries}};
    return write_whole_file(
        fmt::format("{}/{}", bundle, kIndexPath),
        index.dump(1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n");
}

Result<std::vector<Profile>> load_profiles(const std::string& bundle) {
    const auto index = read_whole_file(fmt::format("{}/{}", bundle, kIndexPath));
    if (!index && index.error().code == Errc::kNotFound) return std::vector<Profile>();
    if (!index) return index.error();
    auto profiles = parse_index(*index);
    for (std::size_t i = 0; profiles && i < profiles->size(); ++i) {
        const std::string path = folded_path(i, (*profiles)[i]);
        const auto text = read_whole_file(fmt::format("{}/{}", bundle, path));
        auto stacks = text ? parse_folded(*text) : text.error();
        if (!stacks)
            return Error{Errc::kCorruption, fmt::format("{}: {}", path, stacks.error().message)};
        (*profiles)[i].stacks = std::move(*stacks);
    }
    return profiles;
}

}  // namespace walrus::harness

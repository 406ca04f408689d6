#include "harness/scenario/scenario_files.h"

#include <fmt/format.h>
#include <fnmatch.h>

#include <algorithm>
#include <cctype>
#include <nlohmann/json.hpp>
#include <utility>

#include "harness/driver/command_template.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/secrets.h"
#include "harness/driver/settings.h"
#include "harness/driver/shell_word.h"
#include "harness/driver/shipped_files.h"
#include "harness/scenario/secret_files.h"

namespace walrus::harness {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(FilesRecord, original, copy, left_out)

namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kMaxCopiedFileBytes = 16 << 20;
constexpr std::uint64_t kMaxCopiedBytes = 64 << 20;
constexpr std::size_t kMaxCopiedTreeEntries = 1'000;
constexpr std::string_view kDriverDirectory = "{driver_dir}";

bool is_within(const fs::path& path, const fs::path& directory) {
    return std::ranges::mismatch(directory, path).in1 == directory.end();
}

bool is_script(const fs::path& path, std::string_view content) {
    const fs::path ending = path.extension();
    return content.starts_with("#!") || ending == ".py" || ending == ".sh" || ending == ".js" ||
           ending == ".rb";
}

bool is_command_setting(const std::string& name) {
    return name == "start" || name.starts_with("start_of.") || name == "client" ||
           name == "library" || name == "ready.command" || name == "version";
}

// Returns the runs of characters that file names usually consist of.
std::set<std::string> path_like_words(std::string_view text) {
    std::set<std::string> words;
    std::string word;
    for (const char c : std::string(text) + ' ') {
        const auto code = static_cast<unsigned char>(c);
        if (std::isalnum(code) != 0 || code >= 0x80 ||
            std::string_view("/._-+*").find(c) != text.npos) {
            word += c;
        } else if (!word.empty()) {
            words.insert(std::exchange(word, ""));
        }
    }
    return words;
}

// Replaces {driver_dir} with a dot, and the placeholders that differ between nodes with a star.
std::string with_wildcards(std::string_view text) {
    const auto lookup = [](std::string_view name,
                           std::string_view argument) -> Result<std::string> {
        if (name == "driver_dir") return std::string(".");
        return argument.empty() ? std::string("*") : with_wildcards(argument);
    };
    return expand_placeholders(text, lookup).value_or("");
}

// Returns the path itself, or the files that it matches if its last part has a star.
std::vector<fs::path> matching_paths(const fs::path& path) {
    const std::string pattern = path.filename();
    if (pattern.find('*') == std::string::npos) return {path};
    std::vector<fs::path> found;
    if (pattern.starts_with('*')) return found;
    std::error_code error;
    for (const auto& entry : fs::directory_iterator(path.parent_path(), error)) {
        if (::fnmatch(pattern.c_str(), entry.path().filename().c_str(), 0) == 0)
            found.push_back(entry.path());
    }
    return found;
}

// Replaces the absolute path of each script or program in `directory` with `prefix` and its name.
std::string with_relative_scripts(std::string command, const fs::path& directory,
                                  std::string_view prefix) {
    for (const std::string& word : split_command(command).value_or(std::vector<std::string>())) {
        const fs::path path(word);
        std::error_code error;
        if (!path.is_absolute() || real_directory(path.parent_path()) != directory ||
            fs::file_size(path, error) > kMaxCopiedFileBytes)
            continue;
        const std::size_t position = command.find(word);
        if (position != std::string::npos && (is_program(word) || is_script(path, "")))
            command.replace(position, word.size(),
                            fmt::format("{}/{}", prefix, path.filename().string()));
    }
    return command;
}

// Returns the command with the absolute path of a program such as ./server.
std::string with_absolute_program(std::string command) {
    const std::size_t begin = std::min(command.size(), command.find_first_not_of(" \t\n"));
    const std::string word = command.substr(begin, command.find_first_of(" \t\n", begin) - begin);
    if (word.find('/') == word.npos || word.starts_with('/') || !is_program(word)) return command;
    return command.replace(begin, word.size(),
                           quoted_for_shell((real_directory("") / word).lexically_normal()));
}

}  // namespace

Result<std::optional<FilesRecord>> read_files_record(const std::string& bundle) {
    const std::string path = bundle + "/files.json";
    const auto text = read_whole_file(path);
    if (!text && text.error().code == Errc::kNotFound) return std::optional<FilesRecord>();
    if (!text) return text.error();
    try {
        const auto record = nlohmann::json::parse(*text).get<FilesRecord>();
        if (is_within(fs::path(record.copy).lexically_normal(), "files"))
            return std::optional(record);
        return Error{Errc::kCorruption,
                     fmt::format("cannot read {}: its key copy must be a path below files", path)};
    } catch (const nlohmann::json::exception& error) {
        return Error{Errc::kCorruption, fmt::format("cannot read {}: {}", path, error.what())};
    }
}

fs::path real_directory(const fs::path& directory) {
    std::error_code error;
    const fs::path real = fs::weakly_canonical(fs::absolute(directory / ".", error), error);
    return real.has_filename() ? real : real.parent_path();
}

Settings with_absolute_paths(Settings settings) {
    for (auto& [name, value] : settings) {
        const bool is_path = (name.ends_with("_file") && name.find('.') == name.npos) ||
                             name == "libs" ||
                             (name == "binary" && value.find('/') != std::string::npos);
        if (is_path && !value.empty()) value = (real_directory("") / value).lexically_normal();
        if (name == "driver_dir") value = real_directory(value);
        if (is_command_setting(name)) value = with_absolute_program(value);
    }
    return settings;
}

bool uses_driver_directory(const Settings& settings) {
    return std::ranges::any_of(settings, [](const auto& setting) {
        return setting.second.find(kDriverDirectory) != std::string::npos;
    });
}

std::string ScenarioFiles::add_fault_command(std::string command, const std::string& directory) {
    const Path real = real_directory(directory);
    use_directory(real);
    command = with_relative_scripts(std::move(command), real, ".");
    add_named(mask_secret_argument(command), real);
    return command;
}

Settings ScenarioFiles::add_settings(Settings settings, std::vector<Settings> changes) {
    settings = with_absolute_paths(std::move(settings));
    const auto given = settings.extract("driver_dir");
    if (!given) return settings;
    const Path directory = given.mapped();
    for (auto& [name, value] : settings) {
        if (is_command_setting(name))
            value = with_relative_scripts(value, directory, kDriverDirectory);
    }
    changes.push_back(settings);
    if (std::ranges::none_of(changes, uses_driver_directory)) return settings;
    settings["driver_dir"] = use_directory(directory);
    for (const Settings& each : changes) {
        // A file that a secret setting names, such as env.TOKEN, is as secret as the setting.
        for (const auto& [name, value] : mask_secrets(each))
            if (value.find(kDriverDirectory) != std::string::npos) add_named(value, directory);
    }
    return settings;
}

std::string ScenarioFiles::add_file(const std::string& path) {
    const Path directory = real_directory(Path(path).parent_path());
    const Path relative = Path(use_directory(directory)) / Path(path).filename();
    add_regular(directory / Path(path).filename(), directory);
    return relative.lexically_normal();
}

std::string ScenarioFiles::use_directory(const Path& directory) {
    if (base_.empty()) base_ = directory;
    directories_.insert(directory);
    return directory.lexically_relative(base_);
}

void ScenarioFiles::add_named(std::string_view text, const Path& directory) {
    const std::string expanded = with_wildcards(text);
    std::set<std::string> words = path_like_words(expanded);
    // A quoted name can have any character.
    for (std::string& word : split_command(expanded).value_or(std::vector<std::string>()))
        words.insert(std::move(word));
    for (const std::string& word : words) {
        if (word.empty() || word.starts_with('/')) continue;
        for (const Path& path : matching_paths((directory / word).lexically_normal())) {
            std::error_code error;
            if (word.find('/') != word.npos && fs::is_directory(path, error)) add_tree(path);
            add_regular(path, directory);
        }
        add_regular((directory / (word + ".py")).lexically_normal(), directory);  // python3 -m
    }
}

void ScenarioFiles::add_named_by_script(const Path& script, std::string_view content,
                                        const Path& directory) {
    const Path beside = script.parent_path();
    const std::string ending = script.extension();
    if (ending == ".js") add_tree(beside / "node_modules");
    for (std::string word : path_like_words(content)) {
        word.erase(0, word.find_first_not_of('/'));  // As in "$(dirname "$0")/common.sh".
        if (word.empty()) continue;
        for (const Path& place : {directory, beside})
            add_regular((place / word).lexically_normal(), directory);
        if (ending == ".js") add_regular((beside / (word + ending)).lexically_normal(), directory);
        const std::string module = word.substr(0, word.find_first_of("./"));
        if (ending != ".py" || module.empty()) continue;
        add_regular(beside / (module + ending), directory);
        if (std::error_code error; fs::exists(beside / module / "__init__.py", error))
            add_tree(beside / module);
    }
}

void ScenarioFiles::add_regular(const Path& path, const Path& directory) {
    std::error_code error;
    if (!fs::is_regular_file(path, error) || files_.contains(path) || left_out_.contains(path) ||
        is_within(path, bundle_ / "files"))
        return;
    const auto leave_out = [&](std::string reason) { left_out_[path] = std::move(reason); };
    const std::uint64_t size = fs::file_size(path, error);
    if (size > kMaxCopiedFileBytes || total_bytes_ + size > kMaxCopiedBytes)
        return leave_out(fmt::format("it is too large ({})", format_bytes(size)));
    // A launcher such as venv/bin/python finds its libraries relative to itself.
    const Path installation = path.parent_path().parent_path();
    if (path.parent_path().filename() == "bin" && is_program(path) &&
        (fs::exists(installation / "lib", error) || fs::exists(installation / "libs", error)))
        return leave_out("it is part of an installed program");
    const auto content = read_whole_file(path);
    if (!content) return leave_out("it could not be read");
    if (may_hold_secret(path.filename(), *content)) return leave_out("it may hold a secret");
    files_.insert(path);
    total_bytes_ += size;
    if (is_script(path, *content)) add_named_by_script(path, *content, directory);
}

void ScenarioFiles::add_tree(const Path& path) {
    const Path tree = path.has_filename() ? path : path.parent_path();
    std::error_code error;
    // "./" and "../" only lead to other files.
    if (!fs::is_directory(tree, error) || is_within(bundle_, tree) ||
        std::ranges::any_of(directories_, [&](const Path& used) { return is_within(used, tree); }))
        return;
    std::vector<Path> entries;
    for (fs::recursive_directory_iterator it(tree, error), end; !error && it != end;
         it.increment(error)) {
        entries.push_back(it->path());
        if (entries.size() <= kMaxCopiedTreeEntries) continue;
        left_out_[tree] =
            fmt::format("it has more than {} files", format_count(kMaxCopiedTreeEntries));
        return;
    }
    directories_.insert(tree);
    for (const Path& entry : entries) add_regular(entry, tree);
}

Result<std::optional<FilesRecord>> ScenarioFiles::copy() const {
    if (base_.empty()) return std::optional<FilesRecord>();
    std::set<Path> directories = directories_;
    for (const Path& file : files_) directories.insert(file.parent_path());
    for (const auto& [path, reason] : left_out_) directories.insert(path.parent_path());
    Path root = base_;
    for (const Path& directory : directories)
        while (!is_within(directory, root)) root = root.parent_path();
    const auto in_bundle = [&](const Path& path) {
        return path == root ? Path("files") : "files" / path.lexically_relative(root);
    };
    for (const Path& directory : directories)
        WALRUS_RETURN_IF_ERROR(make_directories(bundle_ / in_bundle(directory)));
    for (const Path& file : files_) {
        const Path target = bundle_ / in_bundle(file);
        std::error_code error;
        fs::remove(target, error);
        fs::copy_file(file, target, error);
        if (error) return os_error("copy", file.string(), error.value());
    }
    FilesRecord record{.original = base_, .copy = in_bundle(base_)};
    for (const auto& [path, reason] : left_out_)
        record.left_out[path.lexically_relative(base_)] = reason;
    const std::string text =
        nlohmann::json(record).dump(1, ' ', false, nlohmann::json::error_handler_t::replace);
    WALRUS_RETURN_IF_ERROR(write_whole_file(bundle_ / "files.json", text + "\n"));
    return std::optional(record);
}

}  // namespace walrus::harness

#include "harness/scenario/scenario_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "harness/driver/command_template.h"
#include "harness/driver/file_descriptor.h"
#include "harness/driver/secrets.h"
#include "harness/driver/settings.h"
#include "harness/driver/shell_word.h"
#include "harness/driver/shipped_files.h"
#include "harness/scenario/script_references.h"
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

// Returns the content of a regular file that is small enough to be copied, or else "".
std::string small_file_content(const fs::path& path) {
    std::error_code error;
    if (!fs::is_regular_file(path, error) || fs::file_size(path, error) > kMaxCopiedFileBytes)
        return "";
    return read_whole_file(path).value_or("");
}

// Returns true for a name such as admin_token_file or --password-file.
bool names_secret_file(std::string_view name) {
    constexpr std::size_t kEndingBytes = 5;
    return (name.ends_with("_file") || name.ends_with("-file") || name.ends_with("_FILE")) &&
           is_secret(name.substr(0, name.size() - kEndingBytes));
}

// Returns `directory`, or the directory that it is a temporary copy of.
fs::path lasting_directory(const fs::path& directory) {
    for (fs::path above = directory; above.has_filename(); above = above.parent_path()) {
        if (!above.filename().string().starts_with(kReplayedFilesPrefix)) continue;
        if (const auto record = read_files_record(above).value_or(std::nullopt))
            return real_directory(record->original /
                                  directory.lexically_relative(above / record->copy));
    }
    return directory;
}

bool is_command_setting(const std::string& name) {
    return name == "start" || name.starts_with("start_of.") || name == "client" ||
           name == "library" || name == "ready.command" || name == "version";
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
        if (position != std::string::npos &&
            (is_program(word) || script_language(path, "") != ScriptLanguage::kNone))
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

Status write_files_record(const std::string& bundle, const FilesRecord& record) {
    const std::string text =
        nlohmann::json(record).dump(1, ' ', false, nlohmann::json::error_handler_t::replace);
    return write_whole_file(bundle + "/files.json", text + "\n");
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
    secrets_.add_text(command);
    add_setting_files("", command, real);
    return command;
}

Settings ScenarioFiles::add_settings(Settings settings, std::vector<Settings> changes) {
    settings = with_absolute_paths(std::move(settings));
    const auto given = settings.extract("driver_dir");
    const auto collect_secrets = [&](const Settings& each) {
        secrets_.add_settings(each);
        for (const auto& [name, value] : each) {
            if (name.ends_with("_file"))
                collect_file_secrets(value, small_file_content(value), secrets_,
                                     names_secret_file(name));
        }
    };
    collect_secrets(settings);
    std::ranges::for_each(changes, collect_secrets);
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
        for (const auto& [name, value] : each) {
            if (value.find(kDriverDirectory) != std::string::npos)
                add_setting_files(name, value, directory);
            // The module can be in the directory that env.PYTHONPATH names.
            if (is_command_setting(name))
                add_references(find_main_modules(value, directory), directory);
        }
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

void ScenarioFiles::add_setting_files(const std::string& name, const std::string& value,
                                      const Path& directory) {
    const std::string expanded = with_wildcards(value);
    std::vector<FoundSecret> found = find_secrets(expanded, SecretSyntax::kData);
    if (is_secret(name) || names_secret_file(name)) found.push_back({name, expanded});
    // An option such as --password-file takes no secret, but it names one.
    const auto words = split_command(expanded).value_or(std::vector<std::string>());
    for (std::size_t i = 1; i < words.size(); ++i) {
        if (words[i - 1].starts_with('-') && names_secret_file(words[i - 1]))
            found.push_back({words[i - 1], words[i]});
    }
    for (const FoundSecret& each : found) {
        const Path path = (directory / each.value).lexically_normal();
        const std::string content = small_file_content(path);
        if (content.empty()) continue;
        collect_file_secrets(path, content, secrets_, true);
        if (!each.value.starts_with('/')) left_out_[path] = kSecretFileReason;
    }
    add_named(value, directory);
}

void ScenarioFiles::add_named(std::string_view text, const Path& directory) {
    const std::string expanded = with_wildcards(text);
    std::set<std::string> words = path_like_words(expanded);
    // A quoted name can have any character.
    for (std::string& word : split_command(expanded).value_or(std::vector<std::string>()))
        words.insert(std::move(word));
    for (const std::string& word : words) {
        if (word.empty() || word.starts_with('/') ||
            Path(word).filename().string().starts_with('*'))
            continue;
        for (const Path& path : matching_paths((directory / word).lexically_normal())) {
            std::error_code error;
            if (word.find('/') != word.npos && fs::is_directory(path, error))
                add_tree(path, directory);
            add_regular(path, directory);
        }
        add_regular((directory / (word + ".py")).lexically_normal(),
                    directory);  // uvicorn app:main
    }
    add_references(find_main_modules(expanded, directory), directory);
}

void ScenarioFiles::add_references(const ScriptReferences& references, const Path& directory) {
    for (const Path& file : references.files) add_regular(file, directory, references.search_path);
    for (const Path& package : references.packages)
        add_tree(package, directory, references.search_path);
}

void ScenarioFiles::add_regular(const Path& path, const Path& directory,
                                const std::set<Path>& search_path) {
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
    if (collect_file_secrets(path, *content, secrets_)) {
        leave_out(kSecretFileReason);
    } else {
        files_.insert(path);
        total_bytes_ += size;
    }
    // A script that is left out needs its modules too, once the user has supplied it.
    add_references(find_script_references(path, *content, directory, search_path), directory);
}

void ScenarioFiles::add_tree(const Path& path, const Path& directory,
                             const std::set<Path>& search_path) {
    const Path tree = path.has_filename() ? path : path.parent_path();
    std::error_code error;
    // "./" and "../" only lead to other files.
    if (!fs::is_directory(tree, error) || is_within(bundle_, tree) ||
        std::ranges::any_of(directories_, [&](const Path& used) { return is_within(used, tree); }))
        return;
    std::vector<Path> entries;
    for (fs::recursive_directory_iterator it(tree, error), end; !error && it != end;
         it.increment(error)) {
        if (it->path().parent_path().filename() == "__pycache__") continue;
        entries.push_back(it->path());
        if (entries.size() <= kMaxCopiedTreeEntries) continue;
        left_out_[tree] =
            fmt::format("it has more than {} files", format_count(kMaxCopiedTreeEntries));
        return;
    }
    directories_.insert(tree);
    for (const Path& entry : entries) add_regular(entry, directory, search_path);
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
    std::map<Path, std::string> left_out = left_out_;
    for (const Path& file : files_) {
        if (!secrets_.empty() && secrets_.occur_in(small_file_content(file)))
            left_out[file] = kSecretFileReason;
        const Path target = bundle_ / in_bundle(file);
        std::error_code error;
        fs::remove(target, error);
        if (left_out.contains(file)) continue;
        fs::copy_file(file, target, error);
        if (error) return os_error("copy", file.string(), error.value());
    }
    FilesRecord record{.original = lasting_directory(base_), .copy = in_bundle(base_)};
    for (const auto& [path, reason] : left_out)
        record.left_out[path.lexically_relative(base_)] = reason;
    WALRUS_RETURN_IF_ERROR(write_files_record(bundle_, record));
    return std::optional(record);
}

}  // namespace walrus::harness

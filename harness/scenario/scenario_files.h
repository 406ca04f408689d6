// Finds the files that a scenario's commands name, and copies them into a bundle.
//
//   files/       the copies, in the same positions relative to each other as the originals
//   files.json   a FilesRecord
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "harness/driver/secrets.h"
#include "harness/scenario/scenario.h"

namespace walrus::harness {

struct ScriptReferences;

// `replay` and `shrink` work on a temporary copy of a bundle's files, in a directory whose name
// starts like this.  Its own files.json names the directory that outlasts the copy.
inline constexpr std::string_view kReplayedFilesPrefix = "replayed-files-";
inline constexpr const char* kSecretFileReason = "it may hold a secret";

struct FilesRecord {
    std::string original = {};  // The absolute directory from which the scenario's paths start.
    std::string copy = {};      // The same directory in the bundle, relative to the bundle.
    // The files that were not copied, relative to these directories, each with the reason.
    std::map<std::string, std::string> left_out = {};
};

// Returns nothing for a bundle without files.  Fails if the record is corrupt, or if it names a
// copy outside the bundle.
Result<std::optional<FilesRecord>> read_files_record(const std::string& bundle);

Status write_files_record(const std::string& bundle, const FilesRecord& record);

// Returns the absolute form of a directory, without links.  An empty path is the working directory.
std::filesystem::path real_directory(const std::filesystem::path& directory);

// Returns the settings with absolute paths in place of those that start at the working directory.
Settings with_absolute_paths(Settings settings);

// Returns true if a setting has the placeholder {driver_dir}.
bool uses_driver_directory(const Settings& settings);

// The first directory that gets used becomes the base.  The methods return texts whose paths are
// relative to the base, so that they also work on the copies.
class ScenarioFiles {
public:
    // This form only collects secrets, and cannot copy.
    ScenarioFiles() = default;
    explicit ScenarioFiles(const std::string& bundle) : bundle_(real_directory(bundle)) {}

    // Adds the files of a command that runs in `directory`, and returns the command to save.  Call
    // it before the next two methods, because the base must be that directory.
    std::string add_fault_command(std::string command, const std::string& directory);
    // Adds the files that a system's settings name, and returns the settings to save.
    // `changes` are the settings that rows or steps give to the system.
    Settings add_settings(Settings settings, std::vector<Settings> changes);
    // Adds one file, and returns the path to save.
    std::string add_file(const std::string& path);

    // Returns the secrets of the commands, settings and files that were added.
    const SecretValues& secrets() const { return secrets_; }

    // Writes the copies and the record.  A file that contains any of the secrets is left out.
    // Writes and returns nothing if no directory was used.
    Result<std::optional<FilesRecord>> copy() const;

private:
    using Path = std::filesystem::path;

    // Notes that the copy needs `directory`, and returns its path from the base.
    std::string use_directory(const Path& directory);
    // Adds the files that the words of `text` name.  Only a word with a slash can name a directory.
    void add_named(std::string_view text, const Path& directory);
    // Adds the files of a setting or a command.  A file that a secret names is a secret too.
    void add_setting_files(const std::string& name, const std::string& value,
                           const Path& directory);
    void add_references(const ScriptReferences& references, const Path& directory);
    // Adds a regular file, or leaves it out.  `directory` is where its command runs.
    void add_regular(const Path& path, const Path& directory,
                     const std::set<Path>& search_path = {});
    // Adds all files below `path`, or leaves the directory out if they are too many.
    void add_tree(const Path& path, const Path& directory, const std::set<Path>& search_path = {});

    const Path bundle_ = {};
    Path base_;
    std::set<Path> directories_;
    std::set<Path> files_;
    std::map<Path, std::string> left_out_;
    std::uint64_t total_bytes_ = 0;
    SecretValues secrets_;
};

}  // namespace walrus::harness

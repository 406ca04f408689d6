// Finds the local files that a script imports, requires, sources or otherwise names.  The search
// compares words with file names and runs nothing.  This header is private to the module.
#pragma once

#include <filesystem>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace walrus::harness {

enum class ScriptLanguage { kNone, kShell, kPython, kJavaScript, kRuby };

struct ScriptReferences {
    std::set<std::filesystem::path> files;
    std::set<std::filesystem::path> packages;  // Directories that are needed completely.
    // The directories in which these files can find further ones.
    std::set<std::filesystem::path> search_path;
};

ScriptLanguage script_language(const std::filesystem::path& path, std::string_view content);

bool is_in_node_modules(const std::filesystem::path& path);

// Returns the runs of characters that file names usually consist of.
std::set<std::string> path_like_words(std::string_view text);

// Returns the path itself, or the files that it matches if its last part has a star.
std::vector<std::filesystem::path> matching_paths(const std::filesystem::path& path);

// Returns the references of a file, which are none unless it is a script.  `directory` is where its
// command runs, and `search_path` comes from the script that named this one.
ScriptReferences find_script_references(const std::filesystem::path& script,
                                        std::string_view content,
                                        const std::filesystem::path& directory,
                                        const std::set<std::filesystem::path>& search_path);

// Returns the modules in `directory` that a command runs, as in "python3 -m store.main".
ScriptReferences find_main_modules(std::string_view command,
                                   const std::filesystem::path& directory);

}  // namespace walrus::harness

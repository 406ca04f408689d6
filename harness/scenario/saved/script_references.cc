#include "harness/scenario/script_references.h"

#include <fnmatch.h>

#include <algorithm>
#include <cctype>
#include <nlohmann/json.hpp>
#include <sstream>
#include <utility>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kMaxSearchedDirectories = 50;  // Symbolic links can form a cycle.

// Returns the endings that an import can omit.
std::vector<std::string> implied_endings(ScriptLanguage language) {
    switch (language) {
        case ScriptLanguage::kPython: return {".py"};
        case ScriptLanguage::kJavaScript: return {".js", ".mjs", ".cjs", ".ts", ".json"};
        case ScriptLanguage::kRuby: return {".rb"};
        default: return {".sh"};
    }
}

fs::path joined_path(const fs::path& directory, const std::string& name) {
    const fs::path path = (directory / name).lexically_normal();
    return path.has_filename() ? path : path.parent_path();
}

// Returns the start of a name or a path, up to the first dot, slash or star.
std::string first_name_part(const std::string& name) {
    return name.substr(0, name.find_first_of("./*"));
}

// Resolves the words of one script.
class ReferenceSearch {
public:
    ReferenceSearch(ScriptLanguage language, ScriptReferences& found)
        : language_(language), endings_(implied_endings(language)), found_(found) {}

    // Looks for the words in `place`.  A word without an ending names a file only in a directory
    // that `is_near` the script, because the others can hold data with any name.
    void search(const fs::path& place, const std::set<std::string>& words, bool is_near) {
        std::set<std::string> present;
        std::error_code error;
        for (const auto& entry : fs::directory_iterator(place, error))
            present.insert(first_name_part(entry.path().filename()));
        for (const std::string& word : words) {
            const bool is_relative = word.starts_with('.');
            if (is_relative ? !is_near
                            : !present.contains(first_name_part(word)) &&
                                  word.find('*') == std::string::npos)
                continue;
            // A leading star would match too much, except in a pattern such as "lib/*.sh".
            if (word.starts_with('*') ||
                (word.find("/*") != word.npos && !word.ends_with(endings_.front())))
                continue;
            if (is_near || fs::path(word).has_extension())
                for (const fs::path& path : matching_paths(joined_path(place, word)))
                    add_file(path);
            add_module(joined_path(place, word),
                       word.ends_with('/') && word.find_first_not_of("./") != word.npos);
            if (language_ == ScriptLanguage::kPython) add_dotted_module(place, word);
        }
    }

    // Adds the packages and the module of a name such as "lib.util" or "..common".
    void add_dotted_module(fs::path place, const std::string& word) {
        const std::size_t dots = word.find_first_not_of('.');
        if (dots == std::string::npos || word.find('/') != std::string::npos) return;
        for (std::size_t i = 1; i < dots; ++i) place = place.parent_path();
        std::istringstream parts(word.substr(dots));
        for (std::string part; std::getline(parts, part, '.');) {
            place /= part;
            add_module(place, word.ends_with('.') && parts.peek() == EOF);
        }
    }

private:
    void add_file(const fs::path& path) {
        if (std::error_code error; fs::is_regular_file(path, error)) found_.files.insert(path);
    }

    // Adds what an import of `path` can load.  `is_prefix` says that the script appends a name.
    void add_module(const fs::path& path, bool is_prefix) {
        if (language_ != ScriptLanguage::kShell)
            for (const std::string& ending : endings_) add_file(path.string() + ending);
        std::error_code error;
        if (!fs::is_directory(path, error) || path == path.root_path()) return;
        found_.search_path.insert(path);
        if (is_prefix)
            for (const fs::path& each : matching_paths(path / ("*" + endings_.front())))
                add_file(each);
        if (language_ == ScriptLanguage::kPython) {
            add_file(path / "__main__.py");
            if (fs::exists(path / "__init__.py", error)) found_.packages.insert(path);
        }
        if (language_ != ScriptLanguage::kJavaScript) return;
        for (const std::string& ending : endings_) add_file(path / ("index" + ending));
        add_file(path / "package.json");
        const auto package = nlohmann::json::parse(
            read_whole_file(path / "package.json").value_or(""), nullptr, false);
        if (!package.contains("main") || !package["main"].is_string()) return;
        for (const char* ending : {"", ".js", "/index.js"})
            add_file(joined_path(path, package["main"].get<std::string>() + ending));
    }

    const ScriptLanguage language_;
    const std::vector<std::string> endings_;
    ScriptReferences& found_;
};

// Returns the words of a script that can be relative paths.
std::set<std::string> relative_words(std::string_view content) {
    std::set<std::string> words;
    for (std::string word : path_like_words(content)) {
        word.erase(0, word.find_first_not_of('/'));  // As in "$(dirname "$0")/common.sh".
        const std::size_t slash = word.find('/');
        if (slash != word.npos && content.find('$' + word) != content.npos)
            word.erase(0, word.find_first_not_of('/', slash));  // As in "$HERE/common.sh".
        if (!word.empty()) words.insert(std::move(word));
    }
    return words;
}

void add_main_modules(std::string_view command, const fs::path& place, ScriptReferences& found) {
    constexpr std::string_view kOption = " -m ";
    for (std::size_t at = command.find(kOption); at != command.npos;
         at = command.find(kOption, at + 1)) {
        const std::string_view rest = command.substr(at + kOption.size());
        ReferenceSearch(ScriptLanguage::kPython, found)
            .add_dotted_module(place, std::string(rest.substr(0, rest.find_first_of(" \n'\";"))));
    }
}

}  // namespace

ScriptLanguage script_language(const fs::path& path, std::string_view content) {
    const fs::path ending = path.extension();
    const std::string_view interpreter =
        content.starts_with("#!") ? content.substr(0, content.find('\n')) : "";
    const auto is_run_by = [&](const char* name) { return interpreter.find(name) != content.npos; };
    if (ending == ".py" || is_run_by("python")) return ScriptLanguage::kPython;
    if (ending == ".js" || ending == ".mjs" || ending == ".cjs" || ending == ".ts" ||
        is_run_by("node"))
        return ScriptLanguage::kJavaScript;
    if (ending == ".rb" || is_run_by("ruby")) return ScriptLanguage::kRuby;
    if (ending == ".sh" || ending == ".bash" || !interpreter.empty()) return ScriptLanguage::kShell;
    // A sourced file can have any name.
    for (const std::string_view line : {"\n. ", "\nsource "}) {
        if (content.find('\0') == content.npos &&
            (content.starts_with(line.substr(1)) || content.find(line) != content.npos))
            return ScriptLanguage::kShell;
    }
    return ScriptLanguage::kNone;
}

bool is_in_node_modules(const fs::path& path) {
    return path.native().find("/node_modules/") != std::string::npos;
}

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

std::vector<fs::path> matching_paths(const fs::path& path) {
    const std::string pattern = path.filename();
    if (pattern.find('*') == std::string::npos) return {path};
    std::vector<fs::path> found;
    std::error_code error;
    for (const auto& entry : fs::directory_iterator(path.parent_path(), error)) {
        if (::fnmatch(pattern.c_str(), entry.path().filename().c_str(), 0) == 0)
            found.push_back(entry.path());
    }
    return found;
}

ScriptReferences find_script_references(const fs::path& script, std::string_view content,
                                        const fs::path& directory,
                                        const std::set<fs::path>& search_path) {
    const ScriptLanguage language = script_language(script, content);
    if (language == ScriptLanguage::kNone || is_in_node_modules(script)) return {};
    const std::set<fs::path> near = {directory, script.parent_path()};
    ScriptReferences found{.files = {}, .packages = {}, .search_path = search_path};
    found.search_path.insert(near.begin(), near.end());
    const std::set<std::string> words = relative_words(content);
    ReferenceSearch search(language, found);
    // A directory that the script names is searched too, as in "from lib import util".
    std::set<fs::path> searched;
    while (searched.size() < found.search_path.size()) {
        for (const fs::path& place : std::set(found.search_path)) {
            if (!searched.insert(place).second) continue;
            search.search(place, words, near.contains(place));
            add_main_modules(content, place, found);
        }
        if (searched.size() > kMaxSearchedDirectories) break;
    }
    if (language != ScriptLanguage::kJavaScript) return found;
    for (const fs::path& place : near) {
        std::error_code error;
        if (fs::is_directory(place / "node_modules", error))
            found.packages.insert(place / "node_modules");
        if (fs::exists(place / "package.json", error)) found.files.insert(place / "package.json");
    }
    return found;
}

ScriptReferences find_main_modules(std::string_view command, const fs::path& directory) {
    ScriptReferences found;
    add_main_modules(command, directory, found);
    return found;
}

}  // namespace walrus::harness

#include "harness/gate/sides/file_origin.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "harness/driver/file_descriptor.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;
using namespace std::string_view_literals;

// The stores of Go, Cargo, rustup, Gradle, Maven's wrapper, Conan, vcpkg, NuGet and RubyGems.
constexpr std::array kDownloadStores = {
    "@v",           "/registry/src/", "/registry/cache/", "/registry/index/", "/git/checkouts/",
    "/toolchains/", "/.gradle/",      "/caches/modules-", "/wrapper/dists/",  "/.conan",
    "/vcpkg/",      "/.nuget/",       "/gems/",           "/pyvenv.cfg"};

bool includes_text(std::string_view text, std::string_view part) {
    return text.find(part) != text.npos;
}

// Returns true if the list has the file's extension.  A space follows each entry of the list.
bool has_extension(const fs::path& path, std::string_view list) {
    return path.has_extension() && includes_text(list, path.extension().string() + " ");
}

std::string first_bytes(const std::string& path, std::size_t count) {
    std::string bytes(count, '\0');
    std::ifstream file(path, std::ios::binary);
    bytes.resize(file.read(bytes.data(), static_cast<std::streamsize>(count)).gcount());
    return bytes;
}

nlohmann::json read_json(const fs::path& path) {
    return nlohmann::json::parse(read_whole_file(path).value_or(""), nullptr, false);
}

// Returns true if the name of the file or of its directory has a SHA-1 or a longer hash.
bool is_content_addressed(const fs::path& path) {
    constexpr std::size_t kHashDigits = 40;
    std::size_t digits = 0;
    for (const unsigned char c : (path.parent_path().filename() / path.filename()).string()) {
        digits = std::isxdigit(c) != 0 ? digits + 1 : 0;
        if (digits == kHashDigits) return true;
    }
    return false;
}

// Maven lists each file of a directory as "name>repository=".  `mvn install` names no repository.
bool is_maven_download(const fs::path& path) {
    const auto list = read_whole_file(path.parent_path() / "_remote.repositories");
    const std::string entry = fmt::format("\n{}>", path.filename().string());
    return list && includes_text(*list, entry) && !includes_text(*list, entry + "=");
}

// Returns true for the script that pip generates to start a package's entry point.
bool is_python_launcher(const fs::path& path) {
    constexpr std::size_t kMaxBytes = 1024;
    if (path.parent_path().filename() != "bin") return false;
    const std::string text = first_bytes(path, kMaxBytes);
    return text.size() < kMaxBytes && text.starts_with("#!") &&
           includes_text(text, "sys.argv[0] = ") && includes_text(text, "sys.exit(");
}

std::string percent_decoded(const std::string& url) {
    std::string text;
    for (std::size_t i = 0; i < url.size(); ++i) {
        const bool is_escape = url[i] == '%' && i + 2 < url.size();
        text += is_escape
                    ? static_cast<char>(std::strtol(url.substr(i + 1, 2).c_str(), nullptr, 16))
                    : url[i];
        if (is_escape) i += 2;
    }
    return text;
}

// Reads which files pip has copied into `store` from a local path (PEP 610).
std::map<std::string, std::string> read_local_installs(const std::string& store) {
    constexpr std::string_view kScheme = "file://";
    std::map<std::string, std::string> origins;
    std::error_code error;
    for (const auto& entry : fs::directory_iterator(store, error)) {
        if (entry.path().extension() != ".dist-info") continue;
        const nlohmann::json source = read_json(entry.path() / "direct_url.json");
        if (!source.contains("url") || !source["url"].is_string()) continue;
        const std::string url = source["url"];
        // An editable install copies no code, and a trace shows which sources it loads.
        if (!url.starts_with(kScheme) || includes_text(source.dump(), "\"editable\":true"))
            continue;
        std::ifstream record(entry.path() / "RECORD");
        for (std::string line; std::getline(record, line);) {
            if (includes_text(line, ".dist-info/")) continue;
            origins[line.substr(0, line.find(','))] = percent_decoded(url.substr(kScheme.size()));
        }
    }
    return origins;
}

// Adds each "name==version" of a Python project's file.
void add_python_pins(const std::string& text, std::map<std::string, std::string>& pins) {
    constexpr std::string_view kSeparators = " \t\r\n\"',;[]()=";
    for (std::size_t at = text.find("==", 1); at != text.npos; at = text.find("==", at + 2)) {
        const std::size_t begin = text.find_last_of(kSeparators, at - 1) + 1;
        std::string name = text.substr(begin, at - begin);
        for (char& c : name) c = c == '-' ? '_' : static_cast<char>(std::tolower(c));
        pins[name] = text.substr(at + 2, text.find_first_of(kSeparators, at + 2) - at - 2);
    }
}

void add_node_pins(const fs::path& root, std::map<std::string, std::string>& pins) {
    constexpr std::string_view kPrefix = "node_modules/";
    const nlohmann::json project = read_json(root / "package.json");
    for (const char* kind : {"dependencies", "devDependencies"}) {
        if (!project.contains(kind)) continue;
        for (const auto& [name, version] : project[kind].items()) pins[name] = version.dump();
    }
    const nlohmann::json lock = read_json(root / "package-lock.json");
    if (!lock.contains("packages")) return;
    for (const auto& [path, package] : lock["packages"].items()) {
        if (path.starts_with(kPrefix) && package.contains("version"))
            pins[path.substr(kPrefix.size())] = package["version"].dump();
    }
}

}  // namespace

bool is_within(std::string_view path, std::string_view root) {
    return !root.empty() && path.starts_with(root) &&
           (path.size() == root.size() || path[root.size()] == '/');
}

bool is_source(const std::string& path) {
    return needs_compiler(path) ||
           has_extension(
               path,
               ".py .js .mjs .cjs .jsx .ts .mts .tsx .rb .pl .pm .php .lua .sh .bash .jl .R ");
}

bool needs_compiler(const std::string& path) {
    return has_extension(path,
                         ".c .cc .cpp .cxx .h .hh .hpp .hxx .s .S .rs .go .java .kt .scala .cs "
                         ".swift .zig .pyx .ex .erl .hs .ml ");
}

bool is_binary(const std::string& path) {
    const std::string magic = first_bytes(path, 4);
    return magic == "\177ELF" || magic == "!<ar" || magic == "\xca\xfe\xba\xbe" ||
           magic == "\0asm"sv || path.ends_with(".jar") || path.ends_with(".dll");
}

bool is_code(const std::string& path) {
    return is_source(path) || is_binary(path) || first_bytes(path, 2) == "#!";
}

bool is_of_system(const std::string& path) {
    return path.starts_with("/usr/lib") || is_within(path, "/usr/bin") ||
           is_within(path, "/usr/sbin") || is_within(path, "/usr/include") ||
           is_within(path, "/bin") || is_within(path, "/lib") || is_within(path, "/lib64");
}

bool is_of_interpreter(const std::string& path) {
    constexpr std::array kLibraries = {"/lib/python", "/lib/pypy",   "/lib/ruby/",
                                       "/lib/perl",   "/share/perl", "/share/julia/"};
    return is_of_system(path) || is_within(path, "/usr/share") ||
           std::ranges::any_of(kLibraries, [&](const char* at) { return includes_text(path, at); });
}

bool is_tooling(const std::string& root, const std::string& path) {
    std::error_code error;
    for (fs::path at = path; at != root && at.has_relative_path(); at = at.parent_path()) {
        if (at.filename().string().starts_with('.') || at.filename() == "node_modules" ||
            fs::exists(at / "pyvenv.cfg", error) || fs::exists(at / "conda-meta", error))
            return true;
    }
    return false;
}

std::optional<PackageFile> package_file(const std::string& path) {
    for (const std::string_view name : {"/node_modules/", "/site-packages/", "/dist-packages/"}) {
        const std::size_t at = path.rfind(name);
        if (at == path.npos) continue;
        PackageFile file{.store = path.substr(0, at + name.size() - 1),
                         .package = "",
                         .relative = path.substr(at + name.size()),
                         .is_node = name == "/node_modules/"};
        const std::size_t scope = file.relative.starts_with('@') ? file.relative.find('/') + 1 : 0;
        file.package =
            file.relative.substr(0, file.relative.find_first_of(file.is_node ? "/" : "/.", scope));
        return file;
    }
    return std::nullopt;
}

std::map<std::string, std::string> pinned_packages(const std::string& root) {
    std::map<std::string, std::string> pins;
    std::error_code error;
    std::vector<fs::path> files(fs::directory_iterator(root, error), {});
    std::ranges::sort(files);
    for (const fs::path& file : files) {
        const std::string name = file.filename();
        if (name.starts_with("requirements") || name == "pyproject.toml" || name == "setup.py" ||
            name == "setup.cfg")
            add_python_pins(read_whole_file(file).value_or(""), pins);
    }
    add_node_pins(root, pins);
    return pins;
}

bool FileOrigins::is_dependency(const std::string& path) {
    if (package_file(path)) return installed_from(path).empty();
    const auto is_in_path = [&](const char* store) { return includes_text(path, store); };
    return std::ranges::any_of(kDownloadStores, is_in_path) || is_content_addressed(path) ||
           is_maven_download(path) || is_python_launcher(path);
}

std::string FileOrigins::installed_from(const std::string& path) {
    const auto file = package_file(path);
    if (!file || file->is_node) return "";
    const auto [store, is_new] = local_installs_.try_emplace(file->store);
    if (is_new) store->second = read_local_installs(file->store);
    const auto origin = store->second.find(file->relative);
    return origin == store->second.end() ? "" : origin->second;
}

}  // namespace walrus::harness

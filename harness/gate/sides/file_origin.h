// What a file is, and whether a package manager downloaded it.  All paths are absolute.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace walrus::harness {

// Returns true if `path` is `root` or lies below it.  Nothing lies below an empty root.
bool is_within(std::string_view path, std::string_view root);

// Returns true if the file's extension is that of a programming language.
bool is_source(const std::string& path);
// Returns true for a source that only takes effect when it is compiled.
bool needs_compiler(const std::string& path);
// Returns true for a compiled program, a library, a Java class and an archive of such files.
bool is_binary(const std::string& path);
// Returns true for a source, a binary and a script.
bool is_code(const std::string& path);
// Returns true for the directories that belong to the operating system's package manager.
bool is_of_system(const std::string& path);
// Returns true for the system's files, and for the standard library of an interpreter elsewhere.
bool is_of_interpreter(const std::string& path);
// Returns true for a hidden file, a file in a hidden directory, and a file in a virtual
// environment or in node_modules.  Only the part of `path` below `root` counts.
bool is_tooling(const std::string& root, const std::string& path);

// A file of a Python or Node package that was installed as a copy.
struct PackageFile {
    std::string store;     // The directory site-packages or node_modules.
    std::string package;   // The name by which programs import the package.
    std::string relative;  // The path of the file below `store`.
    bool is_node = false;
};
std::optional<PackageFile> package_file(const std::string& path);

// Returns the versions of Python and Node packages that the project in `root` pins, by name.
std::map<std::string, std::string> pinned_packages(const std::string& root);

class FileOrigins {
public:
    // Returns true if both sides may share the file, because it is a downloaded dependency or
    // because its name is a hash of its inputs.
    bool is_dependency(const std::string& path);
    // Returns the local directory or archive from which pip installed the file, or "".
    std::string installed_from(const std::string& path);

private:
    // For each site-packages, the origin of each file that pip installed from a local path.
    std::map<std::string, std::map<std::string, std::string>> local_installs_;
};

}  // namespace walrus::harness

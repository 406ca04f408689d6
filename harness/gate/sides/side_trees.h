// The files of the base and the head, and which of them differ.  A file's `relative` path starts at
// its side's directory.  It is "." for a side that is a single file.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace walrus::harness {

// Returns true if both paths are regular files with the same bytes.
bool have_same_content(const std::string& one, const std::string& other);

// Returns the absolute path of the file `relative` of the side at `place`.
std::string path_in_side(const std::string& place, const std::string& relative);

class SideTrees {
public:
    // Lists both sides, except for installed packages, Git's directories and the gate's `cache`.
    SideTrees(std::string base, std::string head, const std::string& cache);

    // Returns true if the sides have different versions of the file, or if only one side has it.
    bool differ_in(const std::string& relative);
    // The following functions return only files of which both sides have different versions.
    const std::set<std::string>& changed_sources() const { return changed_sources_; }
    // A shared library has the same name in all its versions.
    std::vector<std::string> changed_with_name_of(const std::string& path);
    std::vector<std::string> changed_with_size(std::int64_t size_bytes);

private:
    std::vector<std::string> changed_among(const std::vector<std::string>& files);

    const std::string base_;
    const std::string head_;
    std::map<std::string, bool> differences_;
    std::set<std::string> changed_sources_;
    std::map<std::string, std::vector<std::string>> by_name_;
    std::map<std::int64_t, std::vector<std::string>> by_size_;
};

}  // namespace walrus::harness

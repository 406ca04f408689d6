#include "harness/gate/sides/side_trees.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "harness/gate/sides/file_origin.h"
#include "harness/gate/sides/file_use.h"

namespace walrus::harness {
namespace {

namespace fs = std::filesystem;

std::string name_of(const std::string& path) {
    const std::string name = fs::path(path).filename();
    const std::size_t version = name.find(".so.");
    return version == name.npos ? name : name.substr(0, version + 3);
}

}  // namespace

bool have_same_content(const std::string& one, const std::string& other) {
    const auto of_one = state_of(one);
    const auto of_other = state_of(other);
    if (!of_one || !of_other || of_one->size_bytes != of_other->size_bytes) return false;
    std::ifstream first(one, std::ios::binary);
    std::ifstream second(other, std::ios::binary);
    using Characters = std::istreambuf_iterator<char>;
    return std::equal(Characters(first), Characters(), Characters(second), Characters());
}

std::string path_in_side(const std::string& place, const std::string& relative) {
    return relative == "." ? place : (fs::path(place) / relative).lexically_normal().string();
}

SideTrees::SideTrees(std::string base, std::string head, const std::string& cache)
    : base_(std::move(base)), head_(std::move(head)) {
    std::error_code error;
    fs::recursive_directory_iterator entry(base_, fs::directory_options::skip_permission_denied,
                                           error);
    for (; !error && entry != fs::recursive_directory_iterator(); entry.increment(error)) {
        const fs::path& path = entry->path();
        const fs::path name = path.filename();
        if (name == ".git" || name == "node_modules" || name == "site-packages" || path == cache ||
            path == head_) {
            entry.disable_recursion_pending();
            continue;
        }
        const std::string relative = path.lexically_relative(base_);
        const auto of_base = state_of(path);
        const auto of_head = state_of(path_in_side(head_, relative));
        if (!of_base || !of_head) continue;
        by_name_[name_of(relative)].push_back(relative);
        for (const std::int64_t size : std::set{of_base->size_bytes, of_head->size_bytes})
            by_size_[size].push_back(relative);
        if (is_source(relative) && differ_in(relative)) changed_sources_.insert(relative);
    }
}

bool SideTrees::differ_in(const std::string& relative) {
    const auto [known, is_new] = differences_.try_emplace(relative);
    if (!is_new) return known->second;
    const std::string of_base = path_in_side(base_, relative);
    const std::string of_head = path_in_side(head_, relative);
    known->second =
        (state_of(of_base) || state_of(of_head)) && !have_same_content(of_base, of_head);
    return known->second;
}

std::vector<std::string> SideTrees::changed_with_name_of(const std::string& path) {
    return changed_among(by_name_[name_of(path)]);
}

std::vector<std::string> SideTrees::changed_with_size(std::int64_t size_bytes) {
    return changed_among(by_size_[size_bytes]);
}

std::vector<std::string> SideTrees::changed_among(const std::vector<std::string>& files) {
    std::vector<std::string> changed;
    std::ranges::copy_if(files, std::back_inserter(changed),
                         [&](const std::string& relative) { return differ_in(relative); });
    return changed;
}

}  // namespace walrus::harness

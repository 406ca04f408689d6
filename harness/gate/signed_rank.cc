#include "harness/gate/signed_rank.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <utility>

namespace walrus::harness {

SignedRank::SignedRank(const std::vector<double>& differences) : differences_(differences.size()) {
    means_.reserve(differences_ * (differences_ + 1) / 2);
    for (std::size_t i = 0; i < differences_; ++i) {
        for (std::size_t j = i; j < differences_; ++j) {
            means_.push_back((differences[i] + differences[j]) / 2);
        }
    }
    std::ranges::sort(means_);
}

double SignedRank::middle() const {
    if (means_.empty()) return 0;
    return (means_[(means_.size() - 1) / 2] + means_[means_.size() / 2]) / 2;
}

double SignedRank::lower(double level) const {
    const std::size_t outside = means_outside(differences_, level);
    return outside == 0 ? -std::numeric_limits<double>::infinity() : means_[outside - 1];
}

double SignedRank::upper(double level) const {
    const std::size_t outside = means_outside(differences_, level);
    return outside == 0 ? std::numeric_limits<double>::infinity() : means_[means_.size() - outside];
}

std::size_t means_outside(std::size_t differences, double level) {
    // A calibration asks the same few questions for each of thousands of simulated gates.
    thread_local std::map<std::pair<std::size_t, double>, std::size_t> computed;
    const auto [entry, is_new] = computed.try_emplace({differences, level}, 0);
    std::size_t& outside = entry->second;
    if (!is_new) return outside;
    // shares[w]: of all ways to give the ranks 1..n a sign, those whose positive ranks sum to w.
    std::vector<double> shares(differences * (differences + 1) / 2 + 1, 0);
    shares[0] = std::pow(0.5, static_cast<double>(differences));
    for (std::size_t rank = 1; rank <= differences; ++rank) {
        for (std::size_t sum = shares.size(); sum-- > rank;) shares[sum] += shares[sum - rank];
    }
    double below = 0;
    while (outside < shares.size() && below + shares[outside] <= level) below += shares[outside++];
    return outside;
}

}  // namespace walrus::harness

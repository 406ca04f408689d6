#include "harness/resilience/explore/failure_signature.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <vector>

#include "walrus/base/text.h"

namespace walrus::harness {
namespace {

// Returns the text without the parts in parentheses.
std::string without_parentheses(std::string_view text) {
    std::string kept;
    int depth = 0;
    for (const char c : text) {
        if (c == '(') ++depth;
        if (depth == 0) kept += c;
        if (c == ')' && depth > 0) --depth;
    }
    return kept;
}

}  // namespace

std::string symptom_of(std::string_view reason) {
    constexpr std::size_t kMaxWords = 8;
    constexpr auto kUnits = std::to_array<std::string_view>(
        {"ns", "us", "ms", "s", "min", "h", "B", "KiB", "MiB", "GiB", "%"});
    const bool is_crash = reason.starts_with("crash: ");
    std::string plain = without_parentheses(reason);
    // The number of a fault changes when an earlier fault is removed.
    if (is_crash || reason.starts_with("fault ")) plain.erase(0, plain.find(':') + 1);
    std::vector<std::string> words;
    for (std::string word : split_words(plain.substr(0, plain.find_first_of(":;\n")))) {
        if (word.ends_with(',')) word.pop_back();
        if (words.size() < kMaxWords && word.find_first_of("0123456789") == std::string::npos &&
            std::ranges::count(kUnits, word) == 0)
            words.push_back(std::move(word));
    }
    return fmt::format("{}{}", is_crash ? "crash: " : "", fmt::join(words, " "));
}

FailureSignature::FailureSignature(const ProofJudgement& judgement) : outcome(judgement.outcome) {
    if (is_violation() && !judgement.reasons.empty())
        symptom = symptom_of(judgement.reasons.front());
}

bool FailureSignature::matches(const ProofJudgement& judgement) const {
    return judgement.outcome == outcome &&
           (symptom.empty() || std::ranges::count(judgement.reasons, symptom, symptom_of) > 0);
}

std::string FailureSignature::text() const {
    return symptom.empty() ? std::string(outcome_text(outcome))
                           : fmt::format("{} ({})", outcome_text(outcome), symptom);
}

}  // namespace walrus::harness

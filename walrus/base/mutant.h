// Switches for mutants: known bugs that tests plant in the product, to show that a checker can
// fail.
//
// A module lists its mutants in an enum with the value kNone, and calls mutant_on() at the place of
// each bug.  In the ordinary libraries, that call is constant false.  CMake compiles the sources
// that contain a call once more with WALRUS_MUTANTS, for the programs that walrus_use_mutants()
// names (scripts/cmake/WalrusRoom.cmake).  Run CMake again after adding the first call to a source.
//
// Headers must not call mutant_on(), because both builds share the other sources' objects.
#pragma once

namespace walrus {

#ifdef WALRUS_MUTANTS

// The namespace keeps these functions apart from the constant one.
inline namespace with_mutants {

template <class Mutant>
struct MutantSwitch {
    static inline Mutant active = Mutant::kNone;
    static inline bool (*condition)() = nullptr;
};

// Switches `mutant` on, and the other mutants of its enum off.  With a `condition`, the bug occurs
// only when that function returns true.  No other thread may be running the mutated code.
template <class Mutant>
void set_mutant(Mutant mutant, bool (*condition)() = nullptr) {
    MutantSwitch<Mutant>::active = mutant;
    MutantSwitch<Mutant>::condition = condition;
}

template <class Mutant>
bool mutant_on(Mutant mutant) {
    using Switch = MutantSwitch<Mutant>;
    return Switch::active == mutant && (Switch::condition == nullptr || Switch::condition());
}

}  // namespace with_mutants

#else

template <class Mutant>
constexpr bool mutant_on(Mutant /*mutant*/) {
    return false;
}

#endif

}  // namespace walrus

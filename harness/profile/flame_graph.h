// Draws a flame graph as SVG, without a script.  This code is pure.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "harness/profile/stacks.h"

namespace walrus::harness {

// Returns how many frames each graph may have on a page with `graphs` graphs.
std::size_t frames_per_graph(std::size_t graphs);

// Returns an HTML figure with the processes at the top, and callees below their callers.  It draws
// at most the `max_frames` widest frames.  The `highlighted` frames are red.
std::string flame_graph(const FoldedStacks& stacks, std::string_view title, std::size_t max_frames,
                        const std::set<std::string>& highlighted = {});

// Returns the <style> element and the legend that a page with flame graphs needs once.
std::string flame_graph_legend();

}  // namespace walrus::harness

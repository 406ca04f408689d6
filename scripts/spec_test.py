"""Tests of what scripts/spec.py makes of traces and of TLC's output.  TLC itself is not needed."""

import unittest

import spec
import tla_story
import tla_trace
from tla_value import Reader, behaviour

TRACE = """\
1.1 72 1 Open members=2 quorum=2
1.2 73 2 Open members=3 quorum=2
1.1 74 1 Propose records=2 length=2
1.1 80 3 Fill copy=4 epoch=2 length=2 run=1
1.1 81 2 Seal epoch=2 length=2 enough=3 copies=1,4
# I6: segment 1.1 is sealed below an acknowledged length
"""

OUTPUT = """\
Error: Invariant I1_OneProposer is violated.
Error: The behavior up to this point is:
State 1: <Initial predicate>
/\\ ldr = [ log |-> <<>>,
  heard |-> (n1 :> 0 @@ n2 :> 0) ]
/\\ copy = ( n1 :> <<[log |-> <<>>, epoch |-> 1]>> @@ n2 :> <<[log |-> <<>>, epoch |-> 1]>> )

State 2: <Propose line 95, col 3 to line 98, col 51 of module WalrusSegment>
/\\ ldr = [ log |-> <<1>>,
  heard |-> (n1 :> 0 @@ n2 :> 0) ]
/\\ copy = ( n1 :> <<[log |-> <<>>, epoch |-> 1]>> @@ n2 :> <<[log |-> <<>>, epoch |-> 1]>> )

State 3: <Store line 249, col 25 to line 249, col 55 of module WalrusSegment>
/\\ ldr = [ log |-> <<1>>,
  heard |-> (n1 :> 0 @@ n2 :> 0) ]
/\\ copy = ( n1 :> <<[log |-> <<>>, epoch |-> 1]>> @@
  n2 :> <<[log |-> <<>>, epoch |-> 1], [log |-> <<1>>, epoch |-> 1]>> )

9 states generated, 7 distinct states found, 2 states left on queue.
"""


class TracesBecomeModules(unittest.TestCase):
    def setUp(self) -> None:
        self.stories = tla_trace.read(TRACE.splitlines(), seed=7)

    def test_each_segment_is_a_story_of_its_own(self) -> None:
        self.assertEqual([story.segment for story in self.stories], ["1.1", "1.2"])
        self.assertEqual([len(story.steps) for story in self.stories], [3, 0])

    def test_copies_that_are_made_later_are_spares(self) -> None:
        (group,) = tla_trace.groups(self.stories)
        text = tla_trace.module(group)
        self.assertIn("TraceMembers == 1..2", text)
        self.assertIn("TraceSpares == 3..4", text)
        self.assertIn('[do |-> "Seal", epoch |-> 2, length |-> 2, enough |-> 3, ', text)
        self.assertIn("copies |-> <<1,4>>]", text)


class TlcSpeaksInValues(unittest.TestCase):
    def test_all_kinds_of_values(self) -> None:
        self.assertEqual(Reader('<<1, "a", TRUE, n1>>').value(), (1, "a", True, "n1"))
        self.assertEqual(Reader("{2, 3}").value(), {2, 3})
        self.assertEqual(Reader("[of |-> 1..3]").value(), {"of": {1, 2, 3}})
        self.assertEqual(Reader("(n1 :> <<>> @@ n2 :> {})").value(), {"n1": (), "n2": frozenset()})

    def test_a_behaviour_becomes_a_story(self) -> None:
        states = behaviour(OUTPUT)
        self.assertEqual([state.action for state in states], ["Initial", "Propose", "Store"])
        story = tla_story.tell(states, "I1_OneProposer", quorum=2)
        self.assertIn("1. the leader gives out record 1", story)
        self.assertIn("2. n2 receives 1 record, not yet on its disk", story)
        self.assertIn("two runs have given out positions", story)

    def test_the_broken_invariant_is_known_by_name(self) -> None:
        verdict = spec.Verdict(12, OUTPUT)
        self.assertEqual(verdict.broken, "I1_OneProposer")
        self.assertIn(verdict.broken, tla_story.MEANING)


class SpecificationAndScriptsAgree(unittest.TestCase):
    def test_every_invariant_has_a_meaning_and_every_bug_breaks_one(self) -> None:
        text = (spec.SPEC / "WalrusSegment.tla").read_text()
        for name in tla_story.MEANING:
            self.assertIn(f"\n{name} ==", text)
        known = [bug for bug in spec.bugs() if bug.module not in spec.SELF_CONTAINED]
        self.assertGreaterEqual(len(known), 5)
        for bug in known:
            self.assertIn(f"\n{bug.replaces}", text, bug.name)
            self.assertTrue(any(name.startswith(bug.breaks) for name in tla_story.MEANING))

    def test_bugs_of_self_contained_models_name_a_guard_and_a_checked_invariant(self) -> None:
        known = [bug for bug in spec.bugs() if bug.module in spec.SELF_CONTAINED]
        self.assertEqual({bug.module for bug in known},
                         {"GroupOffsets", "ReadFloor", "TransactionMarkers"})
        for bug in known:
            text = (spec.SPEC / f"{bug.module}.tla").read_text()
            self.assertRegex(text, rf"\n{bug.replaces}\b.* ==")
            self.assertIn(bug.breaks, (spec.SPEC / f"{bug.module}.cfg").read_text().split())

    def test_a_refusal_can_show_the_action_as_it_is_written(self) -> None:
        self.assertIn("IsPrefix(Known(n).log, ldr.log)", spec.definition("Store"))
        self.assertIn("Fenced(Now.epoch)", spec.definition("Decide"))


if __name__ == "__main__":
    unittest.main()

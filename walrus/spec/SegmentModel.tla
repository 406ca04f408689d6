---------------------------- MODULE SegmentModel ----------------------------
(***************************************************************************)
(* WalrusSegment with three copies, for TLC; and known bugs.               *)
(*                                                                         *)
(* A bug is one definition of WalrusSegment that is replaced by another.   *)
(* Segment*.cfg replace none, and TLC finds nothing; with any of these it  *)
(* must find a run that breaks an invariant.  `scripts/spec.sh bug NAME`   *)
(* tells it as a story.  They have the names of metadata/mutants.h, where  *)
(* the C++ code has the same bugs.                                         *)
(***************************************************************************)
EXTENDS WalrusSegment

CONSTANTS n1, n2, n3

\* Copies are deleted and made again without end; so many writes may wait for a disk meanwhile.
FewWrites == \A n \in Copies : Len(copy[n]) <= 2

\* The followers are alike.
Symmetry == Permutations({n2, n3})

\* The coordinator is content with one promise too few.
\* replaces F, breaks I6
FenceOneTooFew == Cardinality(Members) - A

\* Disks of topics that promise less (SegmentForgets.cfg).
DisksForget == TRUE

\* It believes a copy that may have forgotten what it had answered for.
\* replaces Counts, breaks I6
LossyReplyCounts(n, epoch) == TRUE

\* It takes the shortest log, not the longest.
\* replaces Choice, breaks I6
LengthIsShortest(logs) == CHOOSE a \in logs : \A b \in logs : Len(a) <= Len(b)

\* A copy tells of its promise before its disk has it.
\* replaces Answer, breaks I6
PromiseNotPersisted(writes) == [log |-> Head(writes).log, epoch |-> Last(writes).epoch]

\* A copy tells of records before its disk has them.
\* replaces Answer, breaks I3
AckBeforeDurable(writes) == Last(writes)

\* The leader acknowledges what one copy too few has.
\* replaces Acks, breaks I3
AckQuorumOneTooFew == A - 1

\* The leader seals its segment while records are still on their way to be acknowledged.
\* replaces Drained, breaks I6
RolloverBeforeDrain == ~ldr.admits

\* A leader that crashed goes on in its segment, and has forgotten what it gave out.
\* replaces AfterCrash, breaks I1
LeaderResumes ==
  [ldr EXCEPT !.run = @ + 1, !.admits = TRUE, !.log = <<>>, !.heard = [n \in Members |-> 0]]

\* Copies are named as holders before they have everything.
\* replaces Holds, breaks I7
SealBeforeCopy(n, log) == meta.epoch \in DOMAIN said[n]

\* A copy keeps what it has behind the end of the sealed segment.
\* replaces Kept, breaks I2
TailKeptAtSeal(log) == log

\* A node that restarts makes copies by old metadata, and has forgotten what the deleted ones promised.
\* replaces AwareAfterCrash, breaks I6
CopiesByOldMetadata(n, found) == aware \ {n}

\* The metadata does not ask whether the segment is sealed already.
\* replaces MaySeal, breaks I5
SealWithoutCas(epoch) == epoch <= meta.epoch

\* A follower serves everything on its disk, without waiting for the high watermark.
\* replaces Served, breaks FollowersServeOnlyCommitted
ShowsWhatIsDurable(n) == OnDisk(n).log
=============================================================================

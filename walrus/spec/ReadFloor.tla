----------------------------- MODULE ReadFloor ------------------------------
(***************************************************************************)
(* The read floor of one partition (coordinators.md), and the offset of    *)
(* the slowest group in one coordinator log.  Retention deletes records    *)
(* only below the floor's confirmed offset.  The group may commit any      *)
(* offset.  Several controllers may poll the log at the same time, and the *)
(* coordinator may lag behind the metadata, crash or be replaced.          *)
(***************************************************************************)
EXTENDS Naturals, Sequences, FiniteSets

CONSTANTS MaxOffset, MaxVersion, MaxPolls

VARIABLES
  floors,  \* The versions of the metadata entry.  The last one is in force.
  seen,    \* The version that the coordinator has applied.
  stored,  \* The group's offset in the log.
  commit,  \* The progress of the request that has stored that offset.
  polls    \* The polls of the controllers that may still change the floor.

vars == <<floors, seen, stored, commit, polls>>

NoGroup == MaxOffset + 1
NoResponse == MaxOffset + 2
Min(a, b) == IF a < b THEN a ELSE b
Version == Len(floors)

Init ==
  /\ floors = <<[confirmed |-> 0, candidate |-> 0]>>
  /\ seen = 1
  /\ stored = NoGroup
  /\ commit = "none"
  /\ polls = {}

\* ----- The guards.  Each known bug at the end of this file removes one. -----

\* An offset is confirmed only by the second poll that finds nothing lower.
Confirmed(poll) == Min(floors[poll.version].candidate, poll.slowest)

\* The coordinator responds only after it has applied the controller's metadata.
MayRespond(poll) == seen >= poll.version

\* A poll's command expects the version that the entry had before the question.
PollsAfterChange == {}

\* A repeated request compares the floor too, although it finds its offset stored already.
AfterRepetition == "stored"

Store(confirmed, candidate) ==
  /\ Version < MaxVersion
  /\ [confirmed |-> confirmed, candidate |-> candidate] # floors[Version]
  /\ floors' = Append(floors, [confirmed |-> confirmed, candidate |-> candidate])
  /\ polls' = PollsAfterChange

\* ----- The coordinator -----

StoreOffset(offset) ==
  /\ stored' = offset
  /\ commit' = "stored"
  /\ UNCHANGED <<floors, seen, polls>>

\* This command expects the version that the coordinator has seen.
Lower ==
  /\ commit = "stored" /\ seen = Version /\ stored < floors[seen].candidate
  /\ Store(Min(floors[seen].confirmed, stored), stored)
  /\ UNCHANGED <<seen, stored, commit>>

Acknowledge ==
  /\ commit = "stored" /\ stored >= floors[seen].candidate
  /\ commit' = "acknowledged"
  /\ UNCHANGED <<floors, seen, stored, polls>>

CatchUp ==
  /\ seen < Version
  /\ seen' = seen + 1
  /\ UNCHANGED <<floors, stored, commit, polls>>

\* A new leader has applied all entries up to its own leadership.
ChangeLeader ==
  /\ seen' = Version
  /\ commit' = IF commit = "stored" THEN "failed" ELSE commit
  /\ UNCHANGED <<floors, stored, polls>>

\* A client repeats its commit, or the transaction coordinator repeats its marker.
Repeat ==
  /\ commit = "failed"
  /\ commit' = AfterRepetition
  /\ UNCHANGED <<floors, seen, stored, polls>>

\* ----- The controllers -----

Ask ==
  /\ Cardinality(polls) < MaxPolls
  /\ polls' = polls \cup {[version |-> Version, slowest |-> NoResponse]}
  /\ UNCHANGED <<floors, seen, stored, commit>>

Respond(poll) ==
  /\ poll \in polls /\ poll.slowest = NoResponse /\ MayRespond(poll)
  /\ polls' = (polls \ {poll}) \cup {[poll EXCEPT !.slowest = stored]}
  /\ UNCHANGED <<floors, seen, stored, commit>>

StoreFloor(poll) ==
  /\ poll \in polls /\ poll.slowest # NoResponse
  /\ Store(Confirmed(poll), poll.slowest)
  /\ UNCHANGED <<seen, stored, commit>>

Next ==
  \/ Lower \/ Acknowledge \/ CatchUp \/ ChangeLeader \/ Repeat \/ Ask
  \/ \E offset \in 0..MaxOffset : StoreOffset(offset)
  \/ \E poll \in [version : 1..MaxVersion, slowest : 0..NoResponse] :
       Respond(poll) \/ StoreFloor(poll)

Spec == Init /\ [][Next]_vars

NoAcknowledgedOffsetIsBelowFloor == commit = "acknowledged" => floors[Version].confirmed <= stored

\* ----- Known bugs.  Each replaces one guard, and TLC must find the harm that it does. -----

\* One poll confirms a floor, although an offset can be stored right after its question.
\* replaces Confirmed, breaks NoAcknowledgedOffsetIsBelowFloor
FloorInOneStep(poll) == poll.slowest

\* A coordinator that does not know the candidate responds to the poll that confirms it.
\* replaces MayRespond, breaks NoAcknowledgedOffsetIsBelowFloor
PollOnOldMetadata(poll) == TRUE

\* A poll overwrites a floor that a coordinator has lowered.
\* replaces PollsAfterChange, breaks NoAcknowledgedOffsetIsBelowFloor
FloorWithoutCas == polls

\* A repeated marker finds no pending offset, and succeeds immediately.
\* replaces AfterRepetition, breaks NoAcknowledgedOffsetIsBelowFloor
RepetitionSkipsFloor == "acknowledged"

=============================================================================

---------------------------- MODULE TraceSegment ----------------------------
(***************************************************************************)
(* Does the code do what WalrusSegment allows?                             *)
(*                                                                         *)
(* The simulator writes down what its machines do                          *)
(* (simulator/segment_trace.h),                                            *)
(* and scripts/spec.sh makes the module TraceData of it: for each segment  *)
(* one sequence of lines.  Each line names an action of WalrusSegment and  *)
(* what the machine said after it.  TLC takes one line after the other.    *)
(*                                                                         *)
(* Deadlock: the specification does not allow the line.                    *)
(* CodeAgrees is violated: it allows the action, and comes to another end. *)
(***************************************************************************)
EXTENDS WalrusSegment, TraceData

VARIABLES story, next   \* which segment, and the number of its next line

Now == Stories[story][next]
Before == Stories[story][next - 1]
Min(a, b) == IF a < b THEN a ELSE b
Set(sequence) == {sequence[i] : i \in 1..Len(sequence)}
Only(fact) == fact /\ UNCHANGED vars   \* Nothing happens, but what is said must be true.

Step ==
  CASE Now.do = "Lead" -> Only(ldr.runs)
    [] Now.do = "Propose" -> Propose(Now.records)
    [] Now.do = "Hear" -> Hear(Now.copy, Now.length)
    [] Now.do = "Acknowledge" -> Only(Now.length = Acknowledged)
    [] Now.do = "StopAdmitting" -> StopAdmitting
    [] Now.do = "Rollover" -> /\ Now.epoch = meta.epoch
                              /\ Rollover(Set(Now.copies))
    [] Now.do = "Store" -> Now.epoch = 1 /\ Store(Now.copy, Now.length)
    [] Now.do = "Promise" -> Promise(Now.copy, Now.epoch)
    [] Now.do = "Persist" -> Persist(Now.copy)
    [] Now.do = "Answer" -> Only(/\ Now.epoch \in DOMAIN said[Now.copy]
                                 /\ Now.length <= Len(said[Now.copy][Now.epoch]))
    [] Now.do = "Crash" -> \E survive \in 1..Len(copy[Now.copy]) :
                             /\ Len(copy[Now.copy][survive].log) = Now.length
                             /\ copy[Now.copy][survive].epoch = Now.epoch
                             /\ Crash(Now.copy, survive)
    [] Now.do = "Forget" -> Forget(Now.copy, Now.length)
    [] Now.do = "BeginSeal" -> BeginSeal
    [] Now.do = "Decide" -> Only(/\ Set(Now.copies) \subseteq Fenced(Now.epoch) \cup Useful(Now.epoch)
                                 /\ Cardinality(Set(Now.copies) \cap Fenced(Now.epoch)) >= F
                                 /\ Now.length = Len(Found(Now.epoch, Set(Now.copies))))
    [] Now.do = "Fill" -> Fill(Now.copy, Now.epoch, Now.length)
    \* With fewer than A nodes left, all of them are enough.
    [] Now.do = "Seal" -> /\ Seal(Now.epoch, Set(Now.copies), Min(A, Now.enough))
                          /\ Len(meta'.log) = Now.length
    \* An empty copy hears of it again after a restart, and has nothing to drop.
    [] Now.do = "Learn" -> IF Now.copy \in aware
                           THEN Only(Kept(Known(Now.copy).log) = Known(Now.copy).log)
                           ELSE Learn(Now.copy)
    [] Now.do = "ChangeHolders" -> ChangeHolders(Set(Now.copies), Min(A, Now.enough))
    [] Now.do = "Drop" -> Drop(Now.copy)

TraceInit == Init /\ story \in 1..Len(Stories) /\ next = 1

TraceNext ==
  \/ next <= Len(Stories[story]) /\ next' = next + 1 /\ Step /\ UNCHANGED story
  \/ next > Len(Stories[story]) /\ UNCHANGED <<vars, story, next>>

TraceSpec == TraceInit /\ [][TraceNext]_<<vars, story, next>>

Run(length, run) == [i \in 1..length |-> run]

CodeAgrees ==
  next > 1 =>
    CASE Before.do = "Propose" -> Before.length = Len(ldr.log)
      [] Before.do = "Rollover" -> Before.length = Len(meta.log)
      [] Before.do \in {"Store", "Fill"} ->
           Known(Before.copy).log = Run(Before.length, Before.run)
      [] Before.do = "Persist" ->
           OnDisk(Before.copy) = [log |-> Run(Before.length, 1), epoch |-> Before.epoch]
      [] Before.do = "BeginSeal" -> Before.epoch = meta.epoch
      [] Before.do = "Learn" -> Before.length = Len(Known(Before.copy).log)
      [] OTHER -> TRUE
=============================================================================

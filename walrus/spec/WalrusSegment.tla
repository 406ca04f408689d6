--------------------------- MODULE WalrusSegment ---------------------------
(***************************************************************************)
(* Why no acknowledged record is lost when a leader dies.                  *)
(*                                                                         *)
(* A topic is a row of segments.  This is the life of one: a leader        *)
(* appends, copies store, and when the leader is gone, a coordinator finds *)
(* out how long the segment is and seals it.  The argument in four steps:  *)
(*                                                                         *)
(*   1. A record is acknowledged when A copies have it on their disks.     *)
(*   2. A seal first has F = N - A + 1 copies promise to take nothing more *)
(*      from the old leader.  So it gets no new record onto A copies.      *)
(*   3. Any F copies and any A copies of N have one in common.  So one of  *)
(*      those that promised has every acknowledged record.                 *)
(*   4. All logs begin alike, being written by one leader.  So the longest *)
(*      among them has everything that any of them has: it becomes the     *)
(*      segment.                                                           *)
(*                                                                         *)
(* Epochs number the reigns: 1 is the leader's, each attempt to seal takes *)
(* the next.  No clock is involved, messages may be late, lost or          *)
(* repeated, and any node may crash at any time.  Each action names the    *)
(* code that it describes (walrus/cluster).                                *)
(***************************************************************************)
EXTENDS SegmentContract, FiniteSets, TLC

CONSTANTS
  Members,   \* the copies that the segment was opened with, one on each node
  Spares,    \* copies that may be made on other nodes
  Leader,    \* the member on the leader's node
  A,         \* so many copies make an acknowledgement
  MaxRecords, MaxSeals, MaxCrashes   \* limits, so that TLC comes to an end

Copies == Members \cup Spares
F == Cardinality(Members) - A + 1

VARIABLES
  meta,    \* what the metadata log (Raft) says of the segment: its state, the newest epoch,
           \* who is to have copies, and once it is sealed, its log
  ldr,     \* the leader: whether it runs and admits records, the log it gave out, and how much
           \* each member has told it to have on disk
  copy,    \* of each copy, its writes in order: the first is on the disk, the last is what the
           \* copy knows, what lies between is on its way
  said,    \* by copy and epoch: the longest log that the copy has answered for.  Answers are
           \* never unsaid: whoever works in that epoch may hear them at any time, or never.
           \* An entry for epoch 0, in which nobody leads, marks a copy whose disk may forget
  aware,   \* copies that have heard that the segment is sealed
  crashes

vars == <<meta, ldr, copy, said, aware, crashes>>

(* A log is a sequence of records.  Of a record only this matters: which   *)
(* run of the leader's process has proposed it.  That is always run 1, so  *)
(* logs of the same length are equal, unless something is wrong.           *)

Last(s) == s[Len(s)]
Upto(log, length) == SubSeq(log, 1, length)
Longest(logs) == CHOOSE a \in logs : \A b \in logs : Len(b) <= Len(a)

Sealed == meta.state = "sealed"
OnDisk(n) == Head(copy[n])
Known(n) == Last(copy[n])

Init ==
  /\ meta = [state |-> "open", epoch |-> 1, holders |-> Members, log |-> <<>>]
  /\ ldr = [runs |-> TRUE, admits |-> TRUE, run |-> 1, log |-> <<>>,
            heard |-> [n \in Members |-> 0]]
  /\ copy = [n \in Copies |-> <<[log |-> <<>>, epoch |-> 1]>>]
  /\ said = [n \in Copies |-> 1 :> <<>>]
  /\ aware = {}
  /\ crashes = 0

(***************************************************************************)
(* What a copy answers.  It speaks of what is on its disk, and only to who *)
(* works in the newest epoch that it has promised.  So the leader never    *)
(* hears of what was on its way to the disk when a coordinator came; the   *)
(* coordinator does.                                    Replica::persisted *)
(***************************************************************************)
Answer(writes) == Head(writes)

MaySay(writes) == Answer(writes).epoch = Last(writes).epoch

IsNews(n, answer) ==
  \/ answer.epoch \notin DOMAIN said[n]
  \/ Len(said[n][answer.epoch]) < Len(answer.log)

\* A copy that may have forgotten what it answered for proves nothing to a coordinator: what it
\* lacks may have been acknowledged.                                            FenceReply::lossy
Forgetful(n) == 0 \in DOMAIN said[n]
Counts(n, epoch) == epoch = 1 \/ ~Forgetful(n)

Becomes(n, writes) ==
  /\ copy' = [copy EXCEPT ![n] = writes]
  /\ said' = IF MaySay(writes) /\ IsNews(n, Answer(writes)) /\ Counts(n, Answer(writes).epoch)
             THEN [said EXCEPT ![n] = (Answer(writes).epoch :> Answer(writes).log) @@ @]
             ELSE said

Write(n, log, epoch) == Becomes(n, Append(copy[n], [log |-> log, epoch |-> epoch]))

(***************************************************************************)
(* The leader.                                          segment_leader.cc  *)
(***************************************************************************)

\* A client's batch gets the next positions.                      SegmentLeader::append
Propose(records) ==
  /\ ldr.runs /\ ldr.admits
  /\ Len(ldr.log) + records <= MaxRecords
  /\ ldr' = [ldr EXCEPT !.log = @ \o [i \in 1..records |-> ldr.run]]
  /\ UNCHANGED <<meta, copy, said, aware, crashes>>

\* An answer of a member reaches the leader.                          SegmentLeader::on
Hear(n, length) ==
  /\ ldr.runs /\ ldr.heard[n] < length /\ length <= Len(said[n][1])
  /\ ldr' = [ldr EXCEPT !.heard[n] = length]
  /\ UNCHANGED <<meta, copy, said, aware, crashes>>

\* What A members have on disk is acknowledged to the client.        SegmentLeader::advance
Acks == A
Reached(length) == Cardinality({n \in Members : ldr.heard[n] >= length}) >= Acks
Acknowledged == CHOOSE length \in 0..Len(ldr.log) : Reached(length) /\ ~Reached(length + 1)

\* The segment is full or old, or a copy is in trouble: the next one shall begin.
StopAdmitting ==
  /\ ldr.runs /\ ldr.admits
  /\ ldr' = [ldr EXCEPT !.admits = FALSE]
  /\ UNCHANGED <<meta, copy, said, aware, crashes>>

\* It waits until everything that it gave out is acknowledged, ...   SegmentLeader::drained
Drained == ~ldr.admits /\ Acknowledged = Len(ldr.log)

\* ... and then seals its segment itself.  Its epoch must still be the newest.  SealAndOpen
Rollover(holders) ==
  /\ Drained /\ meta.state = "open"
  /\ Cardinality(holders) >= A
  /\ \A n \in holders : n \in Members /\ ldr.heard[n] >= Acknowledged
  /\ meta' = [meta EXCEPT !.state = "sealed", !.holders = holders,
                          !.log = Upto(ldr.log, Acknowledged)]
  /\ UNCHANGED <<ldr, copy, said, aware, crashes>>

(***************************************************************************)
(* The copies.                                                 replica.cc  *)
(***************************************************************************)

\* The leader's next records arrive.  Nothing is taken behind a gap, from an epoch before the
\* promised one, or after the seal.                                     on(AppendRequest)
Store(n, length) ==
  /\ Known(n).epoch = 1 /\ n \notin aware
  /\ Len(Known(n).log) < length /\ length <= Len(ldr.log)
  /\ IsPrefix(Known(n).log, ldr.log)
  /\ Write(n, Upto(ldr.log, length), 1)
  /\ UNCHANGED <<meta, ldr, aware, crashes>>

\* A coordinator's word arrives: the copy promises its epoch.            on(FenceRequest)
Promise(n, epoch) ==
  /\ Known(n).epoch < epoch /\ epoch <= meta.epoch
  /\ Write(n, Known(n).log, epoch)
  /\ UNCHANGED <<meta, ldr, aware, crashes>>

\* The disk has done the next of the copy's writes.
Persist(n) ==
  /\ Len(copy[n]) > 1
  /\ Becomes(n, Tail(copy[n]))
  /\ UNCHANGED <<meta, ldr, aware, crashes>>

\* The node's process ends and starts again.  The copy finds what was on the disk, and perhaps
\* some of what was on its way, in order.  A leader does not come back: another run has
\* forgotten what this one gave out.                                           may_lead()
AfterCrash == [ldr EXCEPT !.runs = FALSE]

\* A node that starts has to hear of the seal again, with one exception.  Where it finds no copy,
\* there may have been one that was deleted after the seal, with all that it had promised.  So it
\* makes a new one only when it knows what the metadata said before the crash, the seal included.
\*                                                                update_copy(), is_up_to_date()
Nothing == [log |-> <<>>, epoch |-> 1]
AwareAfterCrash(n, found) == IF found = Nothing THEN aware ELSE aware \ {n}

Crash(n, survive) ==
  /\ crashes < MaxCrashes /\ survive <= Len(copy[n])
  /\ crashes' = crashes + 1
  /\ Becomes(n, <<copy[n][survive]>>)
  /\ aware' = AwareAfterCrash(n, copy[n][survive])
  /\ ldr' = IF n = Leader THEN AfterCrash ELSE ldr
  /\ UNCHANGED meta

\* A topic may be set to acknowledge records that are not on the disks yet.  Then a crash may take
\* some of what a copy had answered for, and the copy warns of that.      RestoredReplica::lossy
MayForget == FALSE

Forget(n, length) ==
  /\ crashes < MaxCrashes /\ length <= Len(OnDisk(n).log)
  /\ crashes' = crashes + 1
  /\ copy' = [copy EXCEPT ![n] = <<[OnDisk(n) EXCEPT !.log = Upto(@, length)]>>]
  /\ said' = [said EXCEPT ![n] = (0 :> <<>>) @@ @]
  /\ ldr' = IF n = Leader THEN AfterCrash ELSE ldr
  /\ UNCHANGED <<meta, aware>>

(***************************************************************************)
(* The seal, when the leader is gone.                 seal_coordinator.cc  *)
(*                                                                         *)
(* Anybody may coordinate, and several at once: a coordinator has nothing  *)
(* but its epoch and what it hears, so here it is no more than that.       *)
(***************************************************************************)

\* The leader seems to be dead.  It may be alive, and go on.                     BeginSeal
BeginSeal ==
  /\ ~Sealed /\ meta.epoch <= MaxSeals
  /\ meta' = [meta EXCEPT !.state = "sealing", !.epoch = @ + 1]
  /\ UNCHANGED <<ldr, copy, said, aware, crashes>>

\* F members have promised the epoch, and the longest of their logs is taken.     ::decide
Fenced(epoch) == {n \in Members : epoch \in DOMAIN said[n]}

\* A forgetful copy does not count among the F, but what it still has is taken, too, if it has
\* promised: nothing else was ever at those positions, so this can only save more.
Useful(epoch) == {n \in Members : Forgetful(n) /\ OnDisk(n).epoch >= epoch}

Choice(logs) == Longest(logs)

Found(epoch, members) ==
  Choice({IF n \in Fenced(epoch) THEN said[n][epoch] ELSE OnDisk(n).log : n \in members})

Decisions(epoch) ==
  {Found(epoch, members) : members \in {m \in SUBSET (Fenced(epoch) \cup Useful(epoch)) :
                                           Cardinality(m \cap Fenced(epoch)) >= F}}

\* A copy gets what it lacks of that log, or later of the sealed one.       tail_copier.cc
Fill(n, epoch, length) ==
  /\ Known(n).epoch <= epoch
  /\ Len(Known(n).log) < length
  /\ \E log \in IF Sealed /\ n \in aware THEN {meta.log} ELSE Decisions(epoch) :
       /\ length <= Len(log) /\ IsPrefix(Known(n).log, log)
       /\ Write(n, Upto(log, length), Known(n).epoch)
  /\ UNCHANGED <<meta, ldr, aware, crashes>>

\* It must be on the disks of A copies (a forgetful one has said so, and may have lost it since).
\* Only the newest epoch may seal, and only once.                                      Seal
Holds(n, log) == IsPrefix(log, OnDisk(n).log) \/ Forgetful(n)
MaySeal(epoch) == meta.state = "sealing" /\ meta.epoch = epoch

Seal(epoch, holders, enough) ==
  /\ MaySeal(epoch)
  /\ Cardinality(holders) >= enough
  /\ \E log \in Decisions(epoch) :
       /\ \A n \in holders : Holds(n, log)
       /\ meta' = [meta EXCEPT !.state = "sealed", !.holders = holders, !.log = log]
  /\ UNCHANGED <<ldr, copy, said, aware, crashes>>

(***************************************************************************)
(* Afterwards.                                                             *)
(***************************************************************************)

\* A copy hears of the seal and drops what it has beyond.                 Replica::settle
Kept(log) == IF Len(log) > Len(meta.log) THEN meta.log ELSE log

Learn(n) ==
  /\ Sealed /\ n \notin aware
  /\ aware' = aware \cup {n}
  /\ IF Kept(Known(n).log) = Known(n).log
     THEN UNCHANGED <<copy, said>>
     ELSE Write(n, Kept(Known(n).log), Known(n).epoch)
  /\ UNCHANGED <<meta, ldr, crashes>>

\* A copy is whole when its disk has all of the segment, and nothing on its way there has less; a
\* forgetful one was, when it said so.                                        Replica::complete
IsWhole(n) == Forgetful(n) \/ \A i \in 1..Len(copy[n]) : IsPrefix(meta.log, copy[n][i].log)

\* The metadata names other holders: each has everything, and enough stay.  ChangeReplicas
ChangeHolders(holders, enough) ==
  /\ Sealed /\ holders # meta.holders
  /\ Cardinality(holders) >= enough
  /\ \A n \in holders \ meta.holders : IsWhole(n)
  /\ meta' = [meta EXCEPT !.holders = holders]
  /\ UNCHANGED <<ldr, copy, said, aware, crashes>>

\* Who is no holder may delete its copy.                                      drop_copies()
Drop(n) ==
  /\ Sealed /\ n \notin meta.holders
  /\ aware' = aware \cup {n}
  /\ Write(n, <<>>, 1)
  /\ UNCHANGED <<meta, ldr, crashes>>

(***************************************************************************)
(* Everything that can happen.                                             *)
(***************************************************************************)
Epochs == 2..(MaxSeals + 1)
Quorums == {holders \in SUBSET Copies : Cardinality(holders) = A}   \* More are only safer.

Next ==
  \/ Propose(1) \/ StopAdmitting \/ BeginSeal
  \/ \E n \in Members : Store(n, Len(Known(n).log) + 1)
  \/ \E n \in Members, length \in 1..MaxRecords : Hear(n, length)
  \/ \E n \in Copies : Persist(n)
  \/ \E n \in Copies, survive \in 1..(MaxRecords + MaxSeals + 1) : Crash(n, survive)
  \/ \E n \in Copies, length \in IF MayForget THEN 0..MaxRecords ELSE {} : Forget(n, length)
  \/ \E n \in Members, epoch \in Epochs : Promise(n, epoch)
  \/ \E n \in Copies, epoch \in Epochs : Fill(n, epoch, Len(Known(n).log) + 1)
  \/ \E holders \in Quorums : Rollover(holders)
  \/ \E holders \in Quorums, epoch \in Epochs : Seal(epoch, holders, A)

\* And what goes on with the copies of a sealed segment.
NextWithRepairs ==
  \/ Next
  \/ \E holders \in SUBSET Copies : ChangeHolders(holders, A)
  \/ \E n \in Copies : Learn(n) \/ Drop(n)

Spec == Init /\ [][Next]_vars
SpecWithRepairs == Init /\ [][NextWithRepairs]_vars

(***************************************************************************)
(* What must hold (spec/invariants.md).                                    *)
(***************************************************************************)
Logs == {copy[n][i].log : n \in Copies, i \in 1..1} \cup {Known(n).log : n \in Copies}

\* All records were proposed by one run.
I1_OneProposer ==
  \A log \in Logs : \A i \in 1..Len(log) : log[i] = 1

\* Of two copies one is a prefix of the other; who knows of the seal has nothing behind it.
I2_OneSequence ==
  /\ \A a, b \in Logs : IsPrefix(a, b) \/ IsPrefix(b, a)
  /\ \A n \in aware : IsPrefix(Known(n).log, meta.log)

\* What is acknowledged is on the disks of A members, as long as they are the holders.
I3_AcknowledgedIsDurable ==
  ~Sealed => Cardinality({n \in Members : Len(OnDisk(n).log) >= Acknowledged}) >= A

\* Who has promised an epoch answers for no earlier one.  (A crash may undo a promise that was not
\* on the disk; nobody had heard of it.)
I4_PromisesAreKept ==
  [][\A n \in Copies : \A epoch \in DOMAIN said[n] :
       epoch < Known(n).epoch /\ epoch < Known(n)'.epoch
         => said'[n][epoch] = said[n][epoch]]_vars

\* A sealed segment stays as it is.
I5_SealedForGood == [][Sealed => meta'.state = "sealed" /\ meta'.log = meta.log]_vars

\* Nothing acknowledged is behind the end, also when the leader goes on.
I6_NothingAcknowledgedIsLost == Sealed => Acknowledged <= Len(meta.log)

\* The metadata names A holders at least, and each of them has everything on its disk.
I7_HoldersHaveIt ==
  Sealed => /\ Cardinality(meta.holders) >= A
            /\ \A n \in meta.holders : IsPrefix(meta.log, OnDisk(n).log)

\* And this is all that a topic needs to know of it: what can be read is there for good, more comes
\* only behind it, and nothing after the seal (MayBecome, in SegmentContract).
Seen == [sealed |-> Sealed, log |-> IF Sealed THEN meta.log ELSE Upto(ldr.log, Acknowledged)]
KeepsTheContract == [][MayBecome(Seen, Seen')]_vars

\* A follower serves consumers from its own disk, up to the high watermark that it has heard, or up
\* to the sealed length.  Both only grow, so it is enough to check the most that it can have heard.
Heard(n) == IF n \in aware THEN Len(meta.log) ELSE Acknowledged
Served(n) == IF Len(OnDisk(n).log) > Heard(n) THEN Upto(OnDisk(n).log, Heard(n)) ELSE OnDisk(n).log
FollowersServeOnlyCommitted == \A n \in Copies : IsPrefix(Served(n), Seen.log)
=============================================================================

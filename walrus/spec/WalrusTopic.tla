---------------------------- MODULE WalrusTopic ----------------------------
(***************************************************************************)
(* A topic: a row of segments, of which only the last one grows, and       *)
(* consumers that go through them.                                         *)
(*                                                                         *)
(* Leaders that die, disks and messages are in WalrusSegment.  Here a      *)
(* segment is what its readers see, and does whatever SegmentContract      *)
(* allows: it grows, and at any time its leader or a coordinator seals it. *)
(***************************************************************************)
EXTENDS SegmentContract, FiniteSets

CONSTANTS
  Consumers,
  MaxLength,                     \* of a segment: then it is full, and the next one is opened
  MaxSegments, MaxGenerations    \* limits, so that TLC comes to an end

VARIABLES
  segments,  \* the row: where each begins, the epoch of its leader, whether it is sealed, its log
  cursor,    \* by consumer: the offset of its next record, and the generation of its owner
  asked      \* by consumer: the last commit that was sent; it may arrive at any time, or never

vars == <<segments, cursor, asked>>

(* Of a record only the epoch of the leader matters that wrote it.         *)

RECURSIVE LogOf(_)
LogOf(row) == IF row = <<>> THEN <<>> ELSE Head(row).log \o LogOf(Tail(row))

\* All that may be read of the topic.  The offset of a record is its place here.
Log == LogOf(segments)

Open(base, epoch) == [base |-> base, epoch |-> epoch, sealed |-> FALSE, log |-> <<>>]
Last == segments[Len(segments)]
IsFull(segment) == Len(segment.log) = MaxLength

Init ==
  /\ segments = <<Open(0, 1)>>
  /\ cursor = [c \in Consumers |-> [offset |-> 0, generation |-> 1]]
  /\ asked = cursor

(***************************************************************************)
(* Segments.                                 cluster/metadata/apply/apply_segments.cc *)
(***************************************************************************)
Seen(segment) == [sealed |-> segment.sealed, log |-> segment.log]

\* The segment `i` changes as SegmentContract allows: it keeps what it has, and grows until it is
\* sealed.
Change(i, log, sealed) ==
  /\ MayBecome(Seen(segments[i]), [sealed |-> sealed, log |-> log])
  /\ segments' = [segments EXCEPT ![i].log = log, ![i].sealed = sealed]
  /\ UNCHANGED <<cursor, asked>>

Longer(segment) == Append(segment.log, segment.epoch)

\* Another record of the segment's leader is acknowledged, and may be read.
Write(i) == ~IsFull(segments[i]) /\ Change(i, Longer(segments[i]), FALSE)

\* The segment ends; perhaps with a record that nobody had acknowledged.         SealAndOpen, Seal
Seal(i) ==
  /\ ~segments[i].sealed
  /\ \/ Change(i, segments[i].log, TRUE)
     \/ ~IsFull(segments[i]) /\ Change(i, Longer(segments[i]), TRUE)

\* The next one begins where the last one ended, and not before it has.  In the code often in the
\* same entry of the metadata log as the seal.                          open_next(), OpenSegment
MayOpen == Last.sealed

OpenNext ==
  /\ Len(segments) < MaxSegments /\ MayOpen
  /\ segments' = Append(segments, Open(Last.base + Len(Last.log), Last.epoch + 1))
  /\ UNCHANGED <<cursor, asked>>

(***************************************************************************)
(* Consumers.                                 cluster/metadata/apply/apply_cursors.cc *)
(***************************************************************************)

\* The owner reads its next record, and asks for the cursor to be moved behind it.
Read(c) ==
  /\ cursor[c].offset < Len(Log)
  /\ asked' = [asked EXCEPT ![c] = [cursor[c] EXCEPT !.offset = @ + 1]]
  /\ UNCHANGED <<segments, cursor>>

\* Only the present owner moves a cursor, and only forward.                        commit_one()
MayCommit(now, commit) ==
  commit.generation = now.generation /\ commit.offset > now.offset

Commit(c) ==
  /\ MayCommit(cursor[c], asked[c])
  /\ cursor' = [cursor EXCEPT ![c] = asked[c]]
  /\ UNCHANGED <<segments, asked>>

\* Another process takes the cursor over, and may set it somewhere else.         AcquireCursor
Acquire(c, offset) ==
  /\ cursor[c].generation < MaxGenerations
  /\ cursor' = [cursor EXCEPT ![c] = [offset |-> offset, generation |-> @.generation + 1]]
  /\ UNCHANGED <<segments, asked>>

(***************************************************************************)
(* Everything that can happen, and what happens in the end: who can go on, *)
(* does.  Nobody has to write, to die or to take over a cursor.            *)
(***************************************************************************)
Next ==
  \/ \E i \in 1..Len(segments) : Write(i) \/ Seal(i)
  \/ OpenNext
  \/ \E c \in Consumers : Read(c) \/ Commit(c) \/ \E offset \in {0, cursor[c].offset} : Acquire(c, offset)

SealFull == \E i \in 1..Len(segments) : IsFull(segments[i]) /\ Seal(i)

Spec ==
  /\ Init /\ [][Next]_vars
  /\ WF_vars(SealFull) /\ WF_vars(OpenNext)
  /\ \A c \in Consumers : WF_vars(Read(c)) /\ WF_vars(Commit(c))

(***************************************************************************)
(* What must hold.                                                         *)
(***************************************************************************)

\* Every segment begins where the one before it ends, and every consumer has one cursor.
DomainConsistency ==
  /\ Len(segments) \in 1..MaxSegments
  /\ \A i \in 1..Len(segments) : segments[i].base = Len(LogOf(SubSeq(segments, 1, i - 1)))
  /\ DOMAIN cursor = Consumers /\ DOMAIN asked = Consumers

\* All records of a segment are its leader's, and no leader has two segments in one epoch.
SingleWriterPerSegment ==
  /\ \A i \in 1..Len(segments) : \A n \in 1..Len(segments[i].log) :
       segments[i].log[n] = segments[i].epoch
  /\ \A i, j \in 1..Len(segments) : segments[i].epoch = segments[j].epoch => i = j

\* I9: only the last segment may be open, so nothing is written before or behind it.
NoWritesPastTheOpenSegment == \A i \in 1..(Len(segments) - 1) : segments[i].sealed

\* What a sealed segment holds never changes.
SealedCountsStable ==
  [][\A i \in 1..Len(segments) : segments[i].sealed => segments'[i] = segments[i]]_vars

\* A cursor is at a record or at the end; and I11: it does not go back within its generation.
ReadCursorBounds == \A c \in Consumers : cursor[c].offset <= Len(Log)
CursorsGoForward ==
  [][\A c \in Consumers : cursor'[c].generation = cursor[c].generation
                            => cursor'[c].offset >= cursor[c].offset]_vars

\* Nor does it pass a record that its owner was not given.
NothingIsSkipped ==
  [][\A c \in Consumers : cursor'[c].generation = cursor[c].generation
                            => cursor'[c].offset <= cursor[c].offset + 1]_vars

\* Records are read in the order in which they were written, and keep their offsets.
SequentialWriteOrder == [][IsPrefix(Log, Log')]_vars

\* After a full segment comes another one.
RolloverProgress ==
  \A i \in 1..(MaxSegments - 1) :
    Len(segments) = i /\ IsFull(Last) ~> Len(segments) > i

\* Every consumer reads all there is, again and again.
ReadProgress == \A c \in Consumers : []<>(cursor[c].offset = Len(Log))
=============================================================================

---------------------------- MODULE GroupOffsets ----------------------------
(***************************************************************************)
(* The committed offset of one consumer group in one partition, while the  *)
(* group moves from the metadata to a coordinator log (coordinators.md).   *)
(* Plain commits and the transactions of one producer change the offset    *)
(* (transactions.md).  Any command, marker or copy may arrive late or      *)
(* twice.  The log's leader may lag behind the metadata, crash or be       *)
(* replaced.                                                               *)
(*                                                                         *)
(* Each request has the next higher offset, so a lower offset is an older  *)
(* one.  The offset 0 stands for no offset.                                *)
(***************************************************************************)
EXTENDS Naturals, Sequences

CONSTANTS MaxOffset, MaxSerial

VARIABLES
  metadata,      \* The group's offset and its pending offsets in the metadata.
  history,       \* The values of `metadata` from the handover on.  It is empty before.
  seen,          \* The position in `history` that the log's leader has applied.
  log,           \* The state of the coordinator log.
  transactions,  \* The transactions of the producer, by serial.
  joins,         \* The offsets for which the log's leader has asked for a serial.
  messages,      \* The commands and batches that may still arrive.
  requested,     \* For each offset so far, its transaction's serial, or 0 for a plain commit.
  acknowledged   \* The offsets for which a client may have received a success.

vars == <<metadata, history, seen, log, transactions, joins, messages, requested, acknowledged>>

Init ==
  /\ metadata = [offset |-> 0, pending |-> {}]
  /\ history = <<>>
  /\ seen = 0
  /\ log = [offset |-> 0, pending |-> {}, has_imported |-> FALSE]
  /\ transactions = <<>>
  /\ joins = {}
  /\ messages = {}
  /\ requested = <<>>
  /\ acknowledged = {}

IsHandedOver == history # <<>>
View == history[seen]
Serials == DOMAIN transactions
IsOpen(serial) == serial \in Serials /\ transactions[serial].outcome = "open"
IsDecided(serial) == serial \in Serials /\ ~IsOpen(serial)
Message(kind, value) == [kind |-> kind, value |-> value]
NextOffset == Len(requested) + 1
Max(offsets) == CHOOSE a \in offsets : \A b \in offsets : a >= b

\* ----- The guards.  Each known bug at the end of this file removes one. -----

\* The metadata rejects plain commits after the handover.
AcceptsCommit == ~IsHandedOver

\* The handover ends the epoch of the transaction coordinator, and so voids its commands.
IsEpochCurrent == ~IsHandedOver

\* A leader serves no group before the log has the pending offsets of the metadata.
HasImported == log.has_imported

\* A leader serves no group that its metadata still has.
HasLeftMetadata == View.offset = 0

\* A marker ends only the pending offsets with its serial.
IsEndedBy(offset, serial) == requested[offset] = serial

\* A marker voids the producer's requests that still wait for their serial.
JoinsAfterMarker == {}

\* A batch is void once another batch has taken its place in the log.
MessagesAfterAppend == {m \in messages : m.kind # "copy"}

\* The leadership is an entry of the metadata, so a new leader has applied all earlier entries.
PositionsOfNewLeader == {Len(history)}

Serves == seen > 0 /\ HasImported /\ HasLeftMetadata

\* ----- Changes of the offsets, which are the same in the metadata and in the log -----

\* A committed offset supersedes the older pending offsets.
WithCommit(store, offset) ==
  [store EXCEPT !.offset = offset, !.pending = {other \in @ : other > offset}]

WithOutcome(store, serial) ==
  LET ended == {offset \in store.pending : IsEndedBy(offset, serial)}
  IN IF transactions[serial].outcome = "commit" /\ ended # {}
     THEN WithCommit(store, Max(ended))
     ELSE [store EXCEPT !.pending = @ \ ended]

ChangeMetadata(next) ==
  /\ metadata' = next
  /\ history' = IF IsHandedOver /\ next # metadata THEN Append(history, next) ELSE history

AppendToLog(next) ==
  /\ log' = next
  /\ messages' = IF next = log THEN messages ELSE MessagesAfterAppend

\* Concurrent requests have no order, so a request waits for those of an unfinished transaction.
Request(serial) ==
  /\ NextOffset <= MaxOffset
  /\ \A offset \in joins : transactions[requested[offset]].is_finished
  /\ requested' = Append(requested, serial)

\* ----- The producer -----

Begin ==
  /\ Len(transactions) < MaxSerial
  /\ \A serial \in Serials : transactions[serial].is_finished
  /\ transactions' = Append(transactions,
                            [outcome |-> "open", has_marker |-> FALSE, is_finished |-> FALSE])
  /\ UNCHANGED <<metadata, history, seen, log, joins, messages, requested, acknowledged>>

Decide(serial, outcome) ==
  /\ IsOpen(serial)
  /\ transactions' = [transactions EXCEPT ![serial].outcome = outcome]
  /\ UNCHANGED <<metadata, history, seen, log, joins, messages, requested, acknowledged>>

\* ----- The controller, while it coordinates the group -----

Propose(kind, value) == messages' = messages \cup {Message(kind, value)}

ProposeCommit ==
  /\ ~IsHandedOver /\ Request(0) /\ Propose("commit", NextOffset)
  /\ UNCHANGED <<metadata, history, seen, log, transactions, joins, acknowledged>>

ProposePending(serial) ==
  /\ ~IsHandedOver /\ IsOpen(serial) /\ Request(serial) /\ Propose("pending", NextOffset)
  /\ UNCHANGED <<metadata, history, seen, log, transactions, joins, acknowledged>>

ProposeFinish(serial) ==
  /\ ~IsHandedOver /\ IsDecided(serial) /\ ~transactions[serial].is_finished
  /\ Propose("finish", serial)
  /\ UNCHANGED <<metadata, history, seen, log, transactions, joins, requested, acknowledged>>

\* A command expects the versions that its proposer has seen, so it never passes a later command.
IsNewest(offset) == \A other \in acknowledged : other < offset

ApplyCommit(offset) ==
  /\ Message("commit", offset) \in messages /\ AcceptsCommit /\ IsNewest(offset)
  /\ ChangeMetadata(WithCommit(metadata, offset))
  /\ acknowledged' = acknowledged \cup {offset}
  /\ messages' = messages \ {Message("commit", offset)}
  /\ UNCHANGED <<seen, log, transactions, joins, requested>>

ApplyPending(offset) ==
  /\ Message("pending", offset) \in messages
  /\ IsEpochCurrent /\ IsNewest(offset) /\ IsOpen(requested[offset])
  /\ ChangeMetadata([metadata EXCEPT !.pending = @ \cup {offset}])
  /\ acknowledged' = acknowledged \cup {offset}
  /\ messages' = messages \ {Message("pending", offset)}
  /\ UNCHANGED <<seen, log, transactions, joins, requested>>

ApplyFinish(serial) ==
  /\ Message("finish", serial) \in messages /\ IsEpochCurrent /\ ~transactions[serial].is_finished
  /\ ChangeMetadata(WithOutcome(metadata, serial))
  /\ transactions' = [transactions EXCEPT ![serial].is_finished = TRUE]
  /\ messages' = messages \ {Message("finish", serial)}
  /\ UNCHANGED <<seen, log, joins, requested, acknowledged>>

HandOver ==
  /\ ~IsHandedOver
  /\ history' = <<metadata>>
  /\ UNCHANGED <<metadata, seen, log, transactions, joins, messages, requested, acknowledged>>

\* ----- The move -----

ImportPending ==
  /\ seen > 0 /\ ~log.has_imported
  /\ AppendToLog([log EXCEPT !.has_imported = TRUE, !.pending = @ \cup View.pending])
  /\ UNCHANGED <<metadata, history, seen, transactions, joins, requested, acknowledged>>

\* The batch with the copy stays in flight even if its leader is replaced.
SendCopy ==
  /\ seen > 0 /\ HasImported /\ View.offset # 0
  /\ Propose("copy", View.offset)
  /\ UNCHANGED <<metadata, history, seen, log, transactions, joins, requested, acknowledged>>

\* The leader proposes the deletion only now.  If it crashes first, the deletion never arrives.
StoreCopy(offset) ==
  /\ Message("copy", offset) \in messages
  /\ log' = [log EXCEPT !.offset = offset]
  /\ messages' = MessagesAfterAppend \cup {Message("delete", offset)}
  /\ UNCHANGED <<metadata, history, seen, transactions, joins, requested, acknowledged>>

ApplyDeletion(offset) ==
  /\ Message("delete", offset) \in messages /\ offset = metadata.offset
  /\ ChangeMetadata([metadata EXCEPT !.offset = 0])
  /\ UNCHANGED <<seen, log, transactions, joins, messages, requested, acknowledged>>

\* ----- The log's leader, once it coordinates the group -----

Commit ==
  /\ Serves /\ Request(0)
  /\ AppendToLog(WithCommit(log, NextOffset))
  /\ acknowledged' = acknowledged \cup {NextOffset}
  /\ UNCHANGED <<metadata, history, seen, transactions, joins>>

\* The transaction coordinator reports the serial.  Its response can take any time.
Join(serial) ==
  /\ Serves /\ IsOpen(serial) /\ Request(serial)
  /\ joins' = joins \cup {NextOffset}
  /\ UNCHANGED <<metadata, history, seen, log, transactions, messages, acknowledged>>

\* A producer relies only on the responses that it has received before it ends the transaction.
StorePending(offset) ==
  /\ Serves /\ offset \in joins
  /\ AppendToLog([log EXCEPT !.pending = @ \cup {offset}])
  /\ joins' = joins \ {offset}
  /\ acknowledged' = IF IsOpen(requested[offset]) THEN acknowledged \cup {offset} ELSE acknowledged
  /\ UNCHANGED <<metadata, history, seen, transactions, requested>>

\* A marker can arrive at any time after the decision, and any number of times.
StoreMarker(serial) ==
  /\ Serves /\ IsDecided(serial)
  /\ AppendToLog(WithOutcome(log, serial))
  /\ transactions' = [transactions EXCEPT ![serial].has_marker = TRUE]
  /\ joins' = JoinsAfterMarker
  /\ UNCHANGED <<metadata, history, seen, requested, acknowledged>>

\* The marker has applied the offsets, so the metadata only drops them.
Finish(serial) ==
  /\ IsDecided(serial) /\ transactions[serial].has_marker /\ ~transactions[serial].is_finished
  /\ transactions' = [transactions EXCEPT ![serial].is_finished = TRUE]
  /\ ChangeMetadata([metadata EXCEPT !.pending = {offset \in @ : requested[offset] # serial}])
  /\ UNCHANGED <<seen, log, joins, messages, requested, acknowledged>>

CatchUp ==
  /\ seen < Len(history)
  /\ seen' = seen + 1
  /\ UNCHANGED <<metadata, history, log, transactions, joins, messages, requested, acknowledged>>

\* After a failed append, the leader fails the waiting requests and loads the log again.
Reload ==
  /\ joins' = {}
  /\ UNCHANGED <<metadata, history, seen, log, transactions, messages, requested, acknowledged>>

\* The leader crashes or is deposed.  Its messages stay in flight.
ChangeLeader ==
  /\ seen' \in PositionsOfNewLeader
  /\ joins' = {}
  /\ UNCHANGED <<metadata, history, log, transactions, messages, requested, acknowledged>>

Next ==
  \/ Begin \/ ProposeCommit \/ HandOver \/ ImportPending \/ SendCopy \/ Commit
  \/ CatchUp \/ Reload \/ ChangeLeader
  \/ \E serial \in 1..MaxSerial :
       \/ \E outcome \in {"commit", "abort"} : Decide(serial, outcome)
       \/ ProposePending(serial) \/ ProposeFinish(serial) \/ ApplyFinish(serial)
       \/ Join(serial) \/ StoreMarker(serial) \/ Finish(serial)
  \/ \E offset \in 1..MaxOffset :
       \/ ApplyCommit(offset) \/ ApplyPending(offset)
       \/ StoreCopy(offset) \/ ApplyDeletion(offset) \/ StorePending(offset)

Spec == Init /\ [][Next]_vars

\* ----- The promises -----

\* The state from which the coordinator would respond to OffsetFetch, unless it would reject that.
Served == IF ~IsHandedOver THEN {metadata} ELSE IF Serves THEN {log} ELSE {}

IsPlain(offset) == requested[offset] = 0
TransactionOf(offset) == transactions[requested[offset]]

NoAcknowledgedOffsetIsLost ==
  \A store \in Served : \A offset \in acknowledged : IsPlain(offset) => store.offset >= offset

\* An offset of a transaction is pending until it counts or is superseded, unless it is aborted.
OffsetsOfCommitsCount ==
  \A store \in Served : \A offset \in acknowledged :
    ~IsPlain(offset) /\ TransactionOf(offset).outcome # "abort" =>
      \/ store.offset >= offset
      \/ offset \in store.pending /\ ~TransactionOf(offset).is_finished

OnlyOffsetsOfCommitsCount ==
  \A store \in Served :
    store.offset # 0 /\ ~IsPlain(store.offset) => TransactionOf(store.offset).outcome = "commit"

\* ----- Known bugs.  Each replaces one guard, and TLC must find the harm that it does. -----

\* The metadata applies a commit that the controller has proposed before the handover.
\* replaces AcceptsCommit, breaks NoAcknowledgedOffsetIsLost
LateCommitApplied == TRUE

\* The metadata applies a command that the transaction coordinator has proposed before the handover.
\* replaces IsEpochCurrent, breaks OffsetsOfCommitsCount
HandoverKeepsEpoch == TRUE

\* The leader serves a group whose pending offsets are only in the metadata.
\* replaces HasImported, breaks OffsetsOfCommitsCount
ServedBeforeImport == TRUE

\* The leader serves a group as soon as the log has a copy, which a second copy can overwrite.
\* replaces HasLeftMetadata, breaks NoAcknowledgedOffsetIsLost
ServedBeforeDeletion == View.offset = 0 \/ log.offset # 0

\* A delayed marker ends the producer's next transaction.
\* replaces IsEndedBy, breaks OnlyOffsetsOfCommitsCount
MarkerWithoutSerial(offset, serial) == TRUE

\* An offset is stored after its marker, and a repetition of that marker applies it.
\* replaces JoinsAfterMarker, breaks NoAcknowledgedOffsetIsLost
OffsetStoredAfterMarker == joins

\* A delayed copy counts at any place in the log.
\* replaces MessagesAfterAppend, breaks NoAcknowledgedOffsetIsLost
VoidBatchApplied == messages

\* A new leader copies a group that its predecessor has served.
\* replaces PositionsOfNewLeader, breaks NoAcknowledgedOffsetIsLost
LeaderWithOldMetadata == 0..Len(history)

=============================================================================

------------------------- MODULE TransactionMarkers -------------------------
(***************************************************************************)
(* The transactions of one producer in one partition, whose leaders learn  *)
(* about them only by asking the coordinator (transactions.md).  All       *)
(* transactions have the same producer epoch.  Any answer or marker may    *)
(* arrive late, and a marker any number of times.  A deposed leader keeps  *)
(* appending, and its readers believe the markers that it appends.         *)
(***************************************************************************)
EXTENDS Naturals, Sequences, FiniteSets

CONSTANTS MaxSerial, MaxLeader, MaxEntries, MaxQueries

VARIABLES
  transactions,  \* The coordinator's transactions, by serial.
  logs,          \* The partition's log at each leader so far.  The last leader is the current one.
  committed,     \* The committed length of the current leader's log.
  known,         \* The transaction that each leader knows.
  queries        \* The valid queries of the leaders, with their answers.

vars == <<transactions, logs, committed, known, queries>>

None == [serial |-> 0, is_open |-> FALSE]
Batch(serial) == [is_marker |-> FALSE, serial |-> serial]
Marker(serial) == [is_marker |-> TRUE, serial |-> serial]

Init ==
  /\ transactions = <<>>
  /\ logs = << <<>> >>
  /\ committed = 0
  /\ known = <<None>>
  /\ queries = {}

Serials == DOMAIN transactions
Leaders == DOMAIN logs
Current == Len(logs)
HasOpenRecords(leader) == logs[leader] # <<>> /\ ~logs[leader][Len(logs[leader])].is_marker
Without(leader) == {query \in queries : query.leader # leader}

\* The unfinished transaction that has the partition, as the coordinator reports it.
Report ==
  LET serial == Len(transactions)
  IN IF serial > 0 /\ transactions[serial].has_partition /\ transactions[serial].stage # "finished"
     THEN [serial |-> serial, is_open |-> transactions[serial].stage = "open"]
     ELSE None

\* ----- The guards.  Each known bug at the end of this file removes one. -----

\* A marker that would end records must have the serial that the leader knows.
Fits(leader, serial) == ~HasOpenRecords(leader) \/ (serial > 0 /\ known[leader].serial = serial)

\* A marker voids the leader's queries.
QueriesAfterMarker(leader) == Without(leader)

\* An adopted answer voids the leader's other queries.
QueriesAfterAdoption(query) == Without(query.leader)

\* An answer about other records than the known ones needs a confirmation of the leadership.
IsConfirmed(query) == query.stage = "confirmed"

\* ----- The coordinator -----

Begin ==
  /\ Len(transactions) < MaxSerial
  /\ \A serial \in Serials : transactions[serial].stage = "finished"
  /\ transactions' = Append(transactions, [stage |-> "open", has_partition |-> FALSE])
  /\ UNCHANGED <<logs, committed, known, queries>>

Add(serial) ==
  /\ transactions[serial].stage = "open"
  /\ transactions' = [transactions EXCEPT ![serial].has_partition = TRUE]
  /\ UNCHANGED <<logs, committed, known, queries>>

Decide(serial) ==
  /\ transactions[serial].stage = "open"
  /\ transactions' = [transactions EXCEPT ![serial].stage = "decided"]
  /\ UNCHANGED <<logs, committed, known, queries>>

Finish(serial) ==
  /\ transactions[serial].stage = "decided"
  /\ transactions[serial].has_partition => \E i \in 1..committed : logs[Current][i] = Marker(serial)
  /\ transactions' = [transactions EXCEPT ![serial].stage = "finished"]
  /\ UNCHANGED <<logs, committed, known, queries>>

\* ----- The partition's leaders -----

Store(leader, entry) ==
  /\ Len(logs[leader]) < MaxEntries
  /\ logs' = [logs EXCEPT ![leader] = Append(@, entry)]

\* The coordinator answers from a confirmed state, so sending and answering can be one step.
Ask(leader) ==
  /\ Cardinality(queries) < MaxQueries
  /\ queries' = queries \cup {[leader |-> leader, answer |-> Report, stage |-> "answered"]}
  /\ UNCHANGED <<transactions, logs, committed, known>>

Confirm(query) ==
  /\ query.leader = Current
  /\ queries' = (queries \ {query}) \cup {[query EXCEPT !.stage = "confirmed"]}
  /\ UNCHANGED <<transactions, logs, committed, known>>

Lose(query) ==
  /\ queries' = queries \ {query}
  /\ UNCHANGED <<transactions, logs, committed, known>>

\* Records that belong to no transaction of the coordinator get a marker with the serial 0.
Adopt(query) ==
  LET leader == query.leader
      is_open_here == HasOpenRecords(leader)
  IN /\ \/ ~is_open_here \/ IsConfirmed(query)
        \/ query.answer.serial > 0 /\ query.answer.serial = known[leader].serial
     /\ known' = [known EXCEPT ![leader] =
                    IF query.answer.is_open \/ is_open_here THEN query.answer ELSE None]
     /\ IF query.answer = None /\ is_open_here THEN Store(leader, Marker(0)) ELSE UNCHANGED logs
     /\ queries' = QueriesAfterAdoption(query)
     /\ UNCHANGED <<transactions, committed>>

AppendBatch(leader) ==
  /\ known[leader].is_open
  /\ Store(leader, Batch(known[leader].serial))
  /\ UNCHANGED <<transactions, committed, known, queries>>

AppendMarker(leader, serial) ==
  /\ transactions[serial].stage # "open" /\ transactions[serial].has_partition
  /\ Fits(leader, serial)
  /\ Store(leader, Marker(serial))
  /\ known' = [known EXCEPT ![leader] = IF @.serial = serial THEN None ELSE @]
  /\ queries' = QueriesAfterMarker(leader)
  /\ UNCHANGED <<transactions, committed>>

Commit ==
  /\ committed < Len(logs[Current])
  /\ committed' = committed + 1
  /\ UNCHANGED <<transactions, logs, known, queries>>

\* The seal keeps the committed entries, and perhaps more.
Failover ==
  /\ Current < MaxLeader
  /\ \E length \in committed..Len(logs[Current]) :
       /\ logs' = Append(logs, SubSeq(logs[Current], 1, length))
       /\ committed' = length
  /\ known' = Append(known, None)
  /\ UNCHANGED <<transactions, queries>>

Next ==
  \/ Begin \/ Commit \/ Failover
  \/ \E serial \in Serials : Add(serial) \/ Decide(serial) \/ Finish(serial)
  \/ \E query \in queries : Confirm(query) \/ Lose(query) \/ Adopt(query)
  \/ \E leader \in Leaders :
       \/ Ask(leader) \/ AppendBatch(leader)
       \/ \E serial \in Serials : AppendMarker(leader, serial)

Spec == Init /\ [][Next]_vars

\* ----- The promises -----

\* In every log, a batch is followed only by batches and the marker of its own transaction.
RecordsEndWithTheirTransaction ==
  \A leader \in Leaders : \A i \in 1..(Len(logs[leader]) - 1) :
    ~logs[leader][i].is_marker => logs[leader][i + 1].serial = logs[leader][i].serial

NoBatchFollowsItsMarker ==
  \A i, j \in DOMAIN logs[Current] :
    i < j /\ logs[Current][i].is_marker => logs[Current][j] # Batch(logs[Current][i].serial)

\* ----- Known bugs.  Each replaces one guard, and TLC must find the harm that it does. -----

\* A delayed marker ends the records of the producer's next transaction.
\* replaces Fits, breaks RecordsEndWithTheirTransaction
MarkerEndsAnyRecords(leader, serial) == TRUE

\* An answer from before the decision arrives after the marker.
\* replaces QueriesAfterMarker, breaks NoBatchFollowsItsMarker
AnswerOutlivesMarker(leader) == queries

\* An answer from before the partition was added aborts the records that a later answer has allowed.
\* replaces QueriesAfterAdoption, breaks RecordsEndWithTheirTransaction
OlderAnswerAdopted(query) == queries \ {query}

\* A deposed leader takes the records of a finished transaction for those of the next one.
\* replaces IsConfirmed, breaks RecordsEndWithTheirTransaction
DeposedLeaderAdopts(query) == TRUE

=============================================================================

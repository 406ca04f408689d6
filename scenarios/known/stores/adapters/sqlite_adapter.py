"""The adapter of SQLite.  It uses APSW, whose releases each contain one version of SQLite.

usage: sqlite_adapter.py DIRECTORY JOURNAL_MODE SYNCHRONOUS
"""

import base64
import json
import sys

import apsw  # type: ignore[import-not-found]

db = apsw.Connection(f"{sys.argv[1]}/log.db")
db.pragma("synchronous", sys.argv[3])
db.pragma("journal_mode", sys.argv[2])
db.execute("CREATE TABLE IF NOT EXISTS log (id INTEGER PRIMARY KEY, topic TEXT, value BLOB)")

for line in sys.stdin:
    request = json.loads(line)
    reply = {"id": request["id"], "ok": True}
    try:
        if request["op"] == "append":
            db.execute("INSERT INTO log (topic, value) VALUES (?, ?)",
                       (request["topic"], base64.b64decode(request["value"])))
        elif request["op"] == "read":
            rows = db.execute("SELECT id, value FROM log WHERE topic = :topic AND id >= :offset "
                              "ORDER BY id LIMIT :limit", request)
            reply["records"] = [{"offset": offset, "value": base64.b64encode(value).decode()}
                                for offset, value in rows]
    except apsw.Error as error:
        reply.update(ok=False, error=str(error))
    print(json.dumps(reply), flush=True)

db.close()

"""A library adapter for walrus-harness.  Replace SQLite with your library at the four steps."""

import base64
import json
import sqlite3
import sys

# 1. Open the store in the directory sys.argv[1].  If that fails, let the program crash.
db = sqlite3.connect(f"{sys.argv[1]}/log.db", isolation_level=None)
db.executescript("""PRAGMA synchronous = EXTRA;
    CREATE TABLE IF NOT EXISTS log (id INTEGER PRIMARY KEY, topic TEXT, value BLOB)""")

for line in sys.stdin:
    request = json.loads(line)
    reply = {"id": request["id"], "ok": True}
    try:
        if request["op"] == "append":
            # 2. Store the value after the topic's last record.
            db.execute("INSERT INTO log (topic, value) VALUES (?, ?)",
                       (request["topic"], base64.b64decode(request["value"])))
        elif request["op"] == "read":
            # 3. Fetch up to `limit` pairs of offset and value, from `offset` on.
            rows = db.execute("SELECT id, value FROM log WHERE topic = :topic AND id >= :offset "
                              "ORDER BY id LIMIT :limit", request)
            reply["records"] = [{"offset": offset, "value": base64.b64encode(value).decode()}
                                for offset, value in rows]
    except Exception as error:
        reply.update(ok=False, error=repr(error))
    print(json.dumps(reply), flush=True)

# 4. Close the store.
db.close()

//! A library adapter for walrus-harness. Replace `ExampleLog` with your library at the four steps.
mod example_log;

use example_log::ExampleLog;
use serde_json::{Value, json};
use std::error::Error;

fn handle(log: &mut ExampleLog, request: &Value) -> Result<Vec<Value>, Box<dyn Error>> {
    let text = |name: &str| request[name].as_str().unwrap_or_default();
    let number = |name: &str| request[name].as_u64().unwrap_or_default() as usize;
    if text("op") == "append" {
        // 2. Store the value after the topic's last record. It is stored as its Base64 text.
        log.append(text("topic"), text("value"))?;
    } else if text("op") == "read" {
        // 3. Fetch up to `limit` pairs of offset and value, from `offset` on.
        let rows = log.read(text("topic"), number("offset")).take(number("limit"));
        return Ok(rows.map(|(offset, value)| json!({"offset": offset, "value": value})).collect());
    }
    Ok(Vec::new())
}

fn main() -> Result<(), Box<dyn Error>> {
    // 1. Open the store in the directory that the first argument names. If that fails, exit.
    let mut log = ExampleLog::open(&std::env::args().nth(1).ok_or("usage: adapter DIRECTORY")?)?;
    for line in std::io::stdin().lines() {
        let request: Value = serde_json::from_str(&line?)?;
        let reply = match handle(&mut log, &request) {
            Ok(records) => json!({"id": request["id"], "ok": true, "records": records}),
            Err(error) => json!({"id": request["id"], "ok": false, "error": error.to_string()}),
        };
        println!("{reply}");
    }
    // 4. Close the store.
    drop(log);
    Ok(())
}

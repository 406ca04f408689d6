//! A small crash-safe log that stands in for your library. Each line holds a topic and a value.
use std::fs::{self, File};
use std::io::{Error, ErrorKind, Result, Write};

pub struct ExampleLog {
    file: Option<File>, // None after a failed append, which may have left a torn line.
    lines: Vec<String>,
}

impl ExampleLog {
    /// Keeps the lines before the first torn one, and replaces the file atomically.
    pub fn open(directory: &str) -> Result<Self> {
        let (path, temporary) = (format!("{directory}/log"), format!("{directory}/log.new"));
        let text = match fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            other => other?,
        };
        let lines: Vec<String> = text
            .split_inclusive('\n')
            .take_while(|line| line.ends_with('\n') && !line.contains('\0'))
            .map(String::from)
            .collect();
        let mut file = File::create(&temporary)?;
        file.write_all(lines.concat().as_bytes())?;
        file.sync_data()?;
        fs::rename(temporary, path)?;
        File::open(directory)?.sync_all()?;
        Ok(Self { file: Some(file), lines })
    }

    pub fn append(&mut self, topic: &str, value: &str) -> Result<()> {
        let mut file = self.file.take().ok_or(Error::other("an earlier append failed"))?;
        let line = format!("{topic} {value}\n");
        file.write_all(line.as_bytes())?;
        file.sync_data()?;
        self.lines.push(line);
        self.file = Some(file);
        Ok(())
    }

    pub fn read<'a>(&'a self, topic: &'a str, from: usize) -> impl Iterator<Item = (usize, &'a str)> {
        self.lines.iter().enumerate().skip(from).filter_map(move |(offset, line)| {
            Some((offset, line.trim_end().strip_prefix(topic)?.strip_prefix(' ')?))
        })
    }
}

//! Prints the lines of a JSON Lines stream as the elements of one array, without keeping them.

use std::io::{self, Write};

use crate::terminal::output::{Output, Stopped, Watched};

/// Standard output for the lines. There must be at least one, and then [`close`] must follow.
pub fn open() -> Output {
    Output::to(Box::new(Elements { sink: Watched(io::stdout()), separator: "[\n" }))
}

pub fn close() -> Result<(), Stopped> {
    let mut output = Output::stdout();
    let _reported_by_finish = output.write("\n]\n");
    output.finish()
}

struct Elements<W> {
    sink: W,
    /// What goes before the next byte. Only that byte shows that a line was not the last.
    separator: &'static str,
}

impl<W: Write> Write for Elements<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut joined = Vec::with_capacity(bytes.len());
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let whole_line = part.strip_suffix(b"\n");
            joined.extend_from_slice(self.separator.as_bytes());
            joined.extend_from_slice(whole_line.unwrap_or(part));
            self.separator = if whole_line.is_some() { ",\n" } else { "" };
        }
        self.sink.write_all(&joined).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.sink.flush()
    }
}

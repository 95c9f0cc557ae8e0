//! Standard input, output and error.

use std::io::{self, BufRead, BufReader, Read, Write};

use ferrod_gotext::format_size;

/// The standard streams of a command.
pub struct Terminal<'a> {
    /// `None` once a thread has taken it, to read while the command does something else.
    input: Option<Box<dyn BufRead + Send>>,
    output: Box<dyn Write + 'a>,
    errors: Box<dyn Write + 'a>,
    /// Whether a person sees standard error, and so the progress of long commands.
    shows_progress: bool,
}

impl<'a> Terminal<'a> {
    /// Creates a terminal. Output is buffered, and written once per response.
    pub fn new(
        input: impl Read + Send + 'static,
        output: impl Write + 'a,
        errors: impl Write + 'a,
    ) -> Terminal<'a> {
        Terminal {
            input: Some(Box::new(BufReader::new(input))),
            output: Box::new(io::BufWriter::new(output)),
            errors: Box::new(errors),
            shows_progress: false,
        }
    }

    /// Shows the progress of long commands on standard error if `yes`.
    #[must_use]
    pub fn with_progress(self, yes: bool) -> Terminal<'a> {
        Terminal {
            shows_progress: yes,
            ..self
        }
    }

    /// Whether a person sees standard error.
    pub(crate) fn shows_progress(&self) -> bool {
        self.shows_progress
    }

    pub(crate) fn output(&mut self) -> &mut dyn Write {
        &mut self.output
    }

    /// Writes one line to standard output immediately, such as a prompt.
    pub(crate) fn say(&mut self, line: impl std::fmt::Display) -> io::Result<()> {
        writeln!(self.output, "{line}")?;
        self.output.flush()
    }

    /// Writes text to standard error, after the buffered output.
    pub(crate) fn complain(&mut self, text: impl std::fmt::Display) -> io::Result<()> {
        self.output.flush()?;
        write!(self.errors, "{text}")?;
        self.errors.flush()
    }

    /// Begins to show the progress of a step, such as "copied", that processes this number of
    /// bytes.
    pub(crate) fn progress(&mut self, done: &'static str, total_bytes: u64) -> StepProgress<'_> {
        self.progress_from(StepProgress::BYTES_MIN, done, total_bytes, format_size)
    }

    /// As [`Terminal::progress`], for bytes that take long even if they are few.
    pub(crate) fn progress_of_download(
        &mut self,
        done: &'static str,
        total_bytes: u64,
    ) -> StepProgress<'_> {
        self.progress_from(0, done, total_bytes, format_size)
    }

    /// Tells a person what a command waits for.
    pub(crate) fn announce(&mut self, step: &str) -> io::Result<()> {
        match self.shows_progress {
            true => self.complain(format_args!("{step}\n")),
            false => Ok(()),
        }
    }

    /// Begins to show the progress of a step that does something so many times.
    pub(crate) fn progress_of(&mut self, done: &'static str, total: u64) -> StepProgress<'_> {
        self.progress_from(0, done, total, |count| count.to_string())
    }

    /// Begins to show how many of a large number of keys were listed.
    pub(crate) fn progress_of_keys(&mut self, total: u64) -> StepProgress<'_> {
        self.progress_from(StepProgress::KEYS_MIN, "listed", total, |count| {
            count.to_string()
        })
    }

    fn progress_from(
        &mut self,
        first: u64,
        done: &'static str,
        total: u64,
        format: fn(u64) -> String,
    ) -> StepProgress<'_> {
        let errors: Option<&mut dyn Write> = match self.shows_progress {
            true if total >= first => Some(&mut *self.errors),
            _ => None,
        };
        StepProgress {
            errors,
            done,
            total,
            next: first,
            is_shown: false,
            format,
        }
    }

    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }

    /// Reads the rest of the input.
    pub(crate) fn read_all(&mut self) -> io::Result<Vec<u8>> {
        let mut all = Vec::new();
        if let Some(input) = &mut self.input {
            input.read_to_end(&mut all)?;
        }
        Ok(all)
    }

    /// Reads the next line without its line feed. `None` if the input ends before the line does.
    pub(crate) fn read_line(&mut self) -> io::Result<Option<Vec<u8>>> {
        match &mut self.input {
            Some(input) => read_line(input.as_mut()),
            None => Ok(None),
        }
    }

    /// Reads up to one of these bytes and returns what is before it, or the rest of the input. Also
    /// returns the byte at which it has stopped, if there is one.
    pub(crate) fn read_up_to(&mut self, ends: &[u8]) -> io::Result<(Vec<u8>, Option<u8>)> {
        let mut line = Vec::new();
        if let Some(input) = &mut self.input {
            for byte in input.bytes() {
                let byte = byte?;
                if ends.contains(&byte) {
                    return Ok((line, Some(byte)));
                }
                line.push(byte);
            }
        }
        Ok((line, None))
    }

    /// Reads the next word of a line, such as a password. The input may end without a line feed.
    pub(crate) fn read_word(&mut self) -> io::Result<String> {
        let mut line = Vec::new();
        if let Some(input) = &mut self.input {
            input.read_until(b'\n', &mut line)?;
        }
        let line = String::from_utf8_lossy(&line).into_owned();
        Ok(line.split_whitespace().next().unwrap_or_default().into())
    }

    /// Takes the input, for a thread that reads it line by line.
    pub(crate) fn take_input(&mut self) -> Option<Box<dyn BufRead + Send>> {
        self.input.take()
    }
}

/// A line on standard error that shows the progress of a long step.
pub(crate) struct StepProgress<'t> {
    /// `None` if nothing is shown.
    errors: Option<&'t mut dyn Write>,
    done: &'static str,
    total: u64,
    /// The progress at which the line is written again.
    next: u64,
    is_shown: bool,
    format: fn(u64) -> String,
}

impl StepProgress<'_> {
    /// Less takes no time.
    const BYTES_MIN: u64 = 64 << 20;
    const KEYS_MIN: u64 = 10_000;

    /// Shows that so much is done.
    pub(crate) fn set(&mut self, progress: u64) {
        if progress < self.next {
            return;
        }
        self.next = progress + self.total / 100;
        self.is_shown = true;
        let (done, format) = (self.done, self.format);
        let (progress, total) = (format(progress), format(self.total));
        self.write(format_args!("\r{done} {progress} of {total}  "));
    }

    /// Ends the line.
    pub(crate) fn end(mut self) {
        if self.is_shown {
            self.write(format_args!("\n"));
        }
    }

    fn write(&mut self, text: std::fmt::Arguments<'_>) {
        if let Some(errors) = &mut self.errors {
            // A step does not fail because its progress cannot be shown.
            let _ = errors.write_fmt(text).and_then(|()| errors.flush());
        }
    }
}

/// Reads the next line without its line feed. `None` if the input ends before the line does.
pub(crate) fn read_line(input: &mut dyn BufRead) -> io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    input.read_until(b'\n', &mut line)?;
    Ok(line.strip_suffix(b"\n").map(<[u8]>::to_vec))
}

//! Runs whole commands against a server with fixed responses, and compares them with the files in
//! `testdata`.
//!
//! A case begins with `$` and a command line. `@` sets a variable, and `<` adds a line of input.
//! The rest is expected: `~` marks a request that the server received (without fields that have
//! default values), `2|` a line on standard error (without usage texts), and all others are lines
//! on standard output. The exit code follows unless it is 0. Unprintable bytes are escaped.
//! `ENDPOINT` stands for the server's address, and `MUTE` for one that accepts connections and
//! never responds. `UPDATE_EXPECT=1` rewrites the files.
//!
//! A `!` notes a difference from the real etcdctl, with which `cargo xtask e2e ferroctl` compares.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod server;

use std::ffi::OsString;
use std::io::{self, Cursor, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use ferrod_ctl::{Environment, Terminal, run};

use self::server::Server;

/// A test case: the lines before the expected output.
#[derive(Default)]
struct Case {
    script: Vec<String>,
    words: Vec<OsString>,
    variables: Vec<(OsString, OsString)>,
    input: Vec<u8>,
    /// The rest of the case in the file.
    expected: String,
}

/// The result of a command.
struct Outcome {
    output: Vec<u8>,
    errors: Vec<u8>,
    code: u8,
}

impl Case {
    fn begin(line: &str) -> Case {
        Case {
            script: vec![line.to_owned()],
            words: words(line.trim_start_matches('$')),
            ..Case::default()
        }
    }

    fn add(&mut self, line: &str) {
        self.script.push(line.to_owned());
        match line.split_at(1) {
            ("@", variable) => {
                let (name, value) = variable.trim().split_once('=').unwrap();
                self.variables.push((name.into(), value.into()));
            }
            ("!", _) => {}
            _ => self
                .input
                .extend_from_slice(format!("{}\n", line[1..].trim()).as_bytes()),
        }
    }

    /// Runs the command and returns the case in the format of the file.
    fn run(&self, server: &Server, mute: &str) -> String {
        let (mut output, mut errors) = (Vec::new(), Vec::new());
        let input = Cursor::new(self.input.clone());
        let terminal = Terminal::new(input, &mut output, &mut errors);
        let environment = Environment::new(self.variables.clone());
        let code = run(self.filled(server, mute), environment, terminal);
        let outcome = Outcome {
            output,
            errors,
            code,
        };
        self.format(&outcome, server, mute)
    }

    fn filled(&self, server: &Server, mute: &str) -> Vec<OsString> {
        let fill = |word: &OsString| {
            let word = word.to_str().unwrap();
            let word = word.replace("ENDPOINT", &server.endpoint());
            OsString::from(word.replace("MUTE", mute))
        };
        self.words.iter().map(fill).collect()
    }

    fn format(&self, outcome: &Outcome, server: &Server, mute: &str) -> String {
        let Outcome {
            output,
            errors,
            code,
        } = outcome;
        let requests = server
            .take_requests()
            .into_iter()
            .map(|request| format!("~ {request}\n"));
        let errors = without_usage(lines(errors))
            .into_iter()
            .map(|line| format!("2| {line}").trim_end().to_owned() + "\n");
        let text: String = std::iter::once(self.script.join("\n") + "\n")
            .chain(requests)
            .chain(lines(output).into_iter().map(|line| line + "\n"))
            .chain(errors)
            .chain((*code != 0).then(|| format!("exit {code}\n")))
            .collect();
        let text = text.replace(&server.endpoint(), "ENDPOINT");
        without_times(&text.replace(mute, "MUTE"))
    }
}

/// Splits a command line at blanks. Quotes protect them.
fn words(mut line: &str) -> Vec<OsString> {
    let mut words = Vec::new();
    loop {
        line = line.trim_start();
        let Some(first) = line.chars().next() else {
            return words;
        };
        let (word, rest) = match first {
            '"' | '\'' => line[1..].split_once(first).unwrap(),
            _ => line.split_once(' ').unwrap_or((line, "")),
        };
        words.push(word.into());
        line = rest;
    }
}

/// Splits output into lines and escapes unprintable bytes. A missing line feed at the end is
/// marked.
fn lines(bytes: &[u8]) -> Vec<String> {
    let text = match str::from_utf8(bytes) {
        Ok(text) if !text.contains('\0') => text.to_owned(),
        _ => bytes.escape_ascii().to_string().replace("\\n", "\\n\n"),
    };
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    if let Some(last) = lines.last_mut().filter(|_| !text.ends_with('\n')) {
        last.push_str("<no line end>");
    }
    lines
}

/// Removes the usage text after an error. The help texts have tests of their own.
fn without_usage(lines: Vec<String>) -> Vec<String> {
    let mut inside = false;
    let mut kept = Vec::new();
    for line in lines {
        inside = (inside || line == "Usage:") && !line.starts_with("Error:");
        match (inside, line == "Usage:") {
            (true, true) => kept.push("<usage>".to_owned()),
            (true, false) => {}
            (false, _) => kept.push(line),
        }
    }
    kept
}

/// Replaces durations and times, which differ between runs.
fn without_times(text: &str) -> String {
    let mut out = String::new();
    for line in text.split_inclusive('\n') {
        let marks = [
            "took = ",
            "\"took\":\"",
            "took ",
            "\"Took\" : ",
            "\"ts\":\"",
        ];
        match marks
            .iter()
            .find_map(|mark| Some(line.find(mark)? + mark.len()))
        {
            Some(at) => {
                let end = line[at..]
                    .find(['"', '\n', ' '])
                    .map_or(line.len(), |end| at + end);
                out += &format!("{}TIME{}", &line[..at], &line[end..]);
            }
            None => out += line,
        }
    }
    out
}

/// A part of a file.
enum Part {
    Comment(String),
    Case(Case),
}

fn parse(text: &str) -> Vec<Part> {
    let mut parts = Vec::new();
    for line in text.lines() {
        match (line.chars().next(), parts.last_mut()) {
            (Some('$'), _) => parts.push(Part::Case(Case::begin(line))),
            // The output of a command has no comments.
            (Some('#'), _) => parts.push(Part::Comment(format!("{line}\n"))),
            // After the first line of output, these characters are part of it.
            (Some('@' | '<' | '!'), Some(Part::Case(case))) if case.expected.is_empty() => {
                case.add(line);
            }
            (_, Some(Part::Case(case))) => case.expected += &format!("{line}\n"),
            (_, _) => {}
        }
    }
    parts
}

/// Starts a server, and a listener whose connections are never accepted.
fn start() -> (Server, std::net::TcpListener, String) {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let mute = silent.local_addr().unwrap().to_string();
    (Server::start(), silent, mute)
}

fn check(path: &Path) {
    let before = std::fs::read_to_string(path).unwrap();
    let (server, _silent, mute) = start();
    let run = |part| match part {
        Part::Comment(text) => text,
        Part::Case(case) => case.run(&server, &mute) + "\n",
    };
    let after: String = parse(&before).into_iter().map(run).collect();
    let after = after.trim_end().to_owned() + "\n";
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(path, after).unwrap();
    } else {
        assert_eq!(
            before,
            after,
            "{}: UPDATE_EXPECT=1 rewrites it",
            path.display()
        );
    }
}

fn files() -> io::Result<Vec<PathBuf>> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("testdata");
    let mut files: Vec<PathBuf> = std::fs::read_dir(dir)?
        .map(|entry| entry.map(|entry| entry.path()))
        .collect::<io::Result<_>>()?;
    files.sort();
    Ok(files)
}

#[test]
fn files_agree() {
    for path in files().unwrap() {
        check(&path);
    }
}

/// They would reach the wrong cluster at the default endpoint. No name in DNS is as long as this
/// one, so the resolver refuses it without asking a server.
#[test]
fn commands_for_one_member_look_for_the_cluster_in_dns() {
    let (server, _silent, mute) = start();
    let domain = "x".repeat(64);
    for command in ["snapshot save /missing/x", "move-leader 1"] {
        let line = format!("$ etcdctl --discovery-srv {domain} --command-timeout 100ms {command}");
        let found = Case::begin(&line).run(&server, &mute);
        assert!(found.contains("\n2| Error: dns lookup errors: "), "{found}");
    }
}

#[test]
fn a_variable_limits_the_time_of_a_backup() {
    let (server, _silent, mute) = start();
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("backup.db");
    let line = format!(
        "$ etcdctl --endpoints MUTE snapshot save {}",
        path.display()
    );
    let mut case = Case::begin(&line);
    case.add("@ ETCDCTL_COMMAND_TIMEOUT=100ms");
    let found = case.run(&server, &mute);
    assert!(
        found.contains("could not write snapshot: context deadline exceeded"),
        "{found}"
    );
}

/// Passes on what a command prints.
struct Screen(mpsc::Sender<Vec<u8>>);

impl Write for Screen {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // After the end of the input, this is of no interest.
        let _ = self.0.send(bytes.to_vec());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Lines of input, which end when two watchers have printed an event, or after some time.
struct TwoWatchers {
    lines: Cursor<String>,
    screen: mpsc::Receiver<Vec<u8>>,
    have_printed: Arc<AtomicBool>,
    /// The command of the first watcher runs while this file exists.
    running: PathBuf,
}

impl Read for TwoWatchers {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len = self.lines.read(buffer)?;
        if len > 0 {
            return Ok(len);
        }
        let mut shown = Vec::new();
        while let Ok(bytes) = self.screen.recv_timeout(Duration::from_secs(10)) {
            shown.extend(bytes);
            if String::from_utf8_lossy(&shown).matches("PUT\n").count() == 2 {
                self.have_printed.store(true, Ordering::Relaxed);
                break;
            }
        }
        std::fs::remove_file(&self.running)?;
        Ok(0)
    }
}

#[test]
fn the_command_of_a_watcher_does_not_stop_the_others() {
    let (server, _silent, _mute) = start();
    let folder = tempfile::tempdir().unwrap();
    let running = folder.path().join("running");
    std::fs::write(&running, "").unwrap();
    let wait = format!("while test -e {}; do sleep 0.05; done", running.display());
    let have_printed = Arc::new(AtomicBool::new(false));
    let (sender, screen) = mpsc::channel();
    let input = TwoWatchers {
        lines: Cursor::new(format!("watch a -- sh -c '{wait}'\nwatch b\n")),
        screen,
        have_printed: Arc::clone(&have_printed),
        running,
    };
    let terminal = Terminal::new(input, Screen(sender), io::sink());
    let words = ["etcdctl", "--endpoints", &server.endpoint(), "watch", "-i"].map(OsString::from);
    assert_eq!(run(words, Environment::default(), terminal), 3);
    assert!(have_printed.load(Ordering::Relaxed));
}

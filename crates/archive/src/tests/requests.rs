//! Counts the lists that a plan takes in a week of files, on a server that makes their names up.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;
use crate::envelope::{Format, Sealer};
use crate::internal::LineSelector;
use crate::writer::FILES_PER_INDEX;

/// The files of a day, at one in 0.7 s. Each has one entry.
const DAY: u64 = 123_429;
const LAST: u64 = 7 * DAY;

struct Week {
    /// All but the log, in order.
    names: Vec<String>,
    lists: AtomicUsize,
    reads: AtomicUsize,
}

impl Week {
    fn serve(has_indexes: bool) -> (Arc<Week>, Archive) {
        let indexes = (0..=LAST)
            .step_by(FILES_PER_INDEX)
            .skip(1)
            .filter(|_| has_indexes);
        let indexes = indexes.map(|it| Object::Index(full(it).end).name(GENERATION));
        let names = (0..7)
            .map(|day| full(day * DAY + 1).name())
            .chain(indexes)
            .collect();
        let week = Arc::new(Week {
            names,
            lists: AtomicUsize::new(0),
            reads: AtomicUsize::new(0),
        });
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut access = BucketAccess::new("s3://bucket");
        access.endpoint = Some(format!("http://{}", listener.local_addr().unwrap()));
        let variables = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
        access.variables = variables
            .map(|it| (it.to_owned(), "made-up".to_owned()))
            .into();
        let server = week.clone();
        std::thread::spawn(move || {
            listener
                .incoming()
                .for_each(|it| server.answer(it.unwrap()))
        });
        (week, Archive::open(&access).unwrap())
    }

    fn answer(&self, mut stream: TcpStream) {
        let lines = BufReader::new(&stream).lines().map_while(Result::ok);
        let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
        let url = format!("http://localhost{}", head[0].split(' ').nth(1).unwrap());
        let url = url::Url::parse(&url).unwrap();
        let (status, body) = match url.path().split_once("/index/") {
            _ if url.query().is_some() => (200, self.list(&url).into_bytes()),
            // An index is listed before it can be read.
            Some(_) if self.reads.fetch_add(1, Ordering::Relaxed) == 0 => {
                (404, b"<Error><Code>NoSuchKey</Code></Error>".to_vec())
            }
            Some((_, end)) => (200, index(Moment::parse(end).unwrap())),
            None if url.path().contains("/full/") => (
                403,
                b"<Error><Code>InvalidObjectState</Code></Error>".to_vec(),
            ),
            // As some servers answer for a key that they lack.
            None => (403, b"<Error><Code>AccessDenied</Code></Error>".to_vec()),
        };
        let length = body.len();
        let head = format!(
            "HTTP/1.1 {status} -\r\nconnection: close\r\netag: 1\r\ncontent-length: {length}\r\n\r\n"
        );
        let _gone = stream.write_all(&[head.as_bytes(), &body].concat());
    }

    fn list(&self, url: &url::Url) -> String {
        self.lists.fetch_add(1, Ordering::Relaxed);
        let value = |name| {
            url.query_pairs()
                .find(|it| it.0 == name)
                .map(|it| it.1.into_owned())
        };
        if value("delimiter").is_some() {
            return format!(
                "<R><CommonPrefixes><Prefix>{GENERATION}/</Prefix></CommonPrefixes></R>"
            );
        }
        let after = value("continuation-token")
            .or(value("start-after"))
            .unwrap_or_default();
        let first = after
            .split_once("/log/")
            .map_or(1, |it| it.1[..20].parse().unwrap());
        let logs = (first.max(1)..=LAST).map(|it| log(it, it).name());
        let (names, prefix) = (
            self.names.iter().cloned().chain(logs),
            value("prefix").unwrap(),
        );
        let page: Vec<_> = names
            .filter(|it| *it > after && it.starts_with(&prefix))
            .take(1000)
            .collect();
        let rest = "<Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified>";
        let rows = page
            .iter()
            .map(|it| format!("<Contents><Key>{it}</Key>{rest}</Contents>"));
        let next = page
            .get(999)
            .map(|it| format!("<NextContinuationToken>{it}</NextContinuationToken>"));
        format!("<R>{}</R>", rows.chain(next).collect::<String>())
    }
}

fn index(end: Moment) -> Vec<u8> {
    let name = Object::Index(end).name(GENERATION);
    let mut sealer = Sealer::begin(&name, Format::Two, None, Vec::new()).unwrap();
    for index in end.index + 1 - FILES_PER_INDEX as u64..=end.index {
        writeln!(sealer.content(), "{} 1", log(index, index).name()).unwrap();
    }
    sealer.finish().unwrap()
}

/// The worst time is the last one before a full backup.
fn lists_for_the_worst_time(has_indexes: bool) -> usize {
    let (week, archive) = Week::serve(has_indexes);
    let target = Target::Time(second(4 * DAY));
    let plan = archive
        .plan(GENERATION.cluster, &LineSelector::default(), target)
        .unwrap();
    assert_eq!(
        (plan.bases[0], plan.logs.len() as u64),
        (full(3 * DAY + 1), DAY)
    );
    week.lists.load(Ordering::Relaxed)
}

#[test]
fn a_time_takes_two_lists() {
    assert_eq!(lists_for_the_worst_time(true), 2);
}

#[test]
fn format_1_is_listed_from_its_full_backup_on() {
    assert_eq!(lists_for_the_worst_time(false), 126);
}

#[test]
fn the_end_of_a_long_log_is_found_by_leaps() {
    let (week, archive) = Week::serve(false);
    let descent = archive.descent(GENERATION.cluster).unwrap();
    assert_eq!(descent.log_end(GENERATION).moment.index, LAST);
    assert!(week.lists.load(Ordering::Relaxed) <= 20);
}

#[test]
fn an_archived_file_counts_as_damaged() {
    let (_week, archive) = Week::serve(false);
    let read = archive.read_full(File {
        bytes: 100,
        ..full(1)
    });
    assert_eq!(read.err().map(|error| error.cause()), Some(Cause::Damaged));
}

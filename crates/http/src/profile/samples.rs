//! Takes samples of the stacks of this process, and encodes them for pprof.
//!
//! The encoding is our own because that of the crate `pprof` needs another version of prost.

use std::collections::HashMap;
use std::time::{Duration, UNIX_EPOCH};

use pprof::{ProfilerGuard, ProfilerGuardBuilder, Report};
use prost::Message;

use crate::gzip;

/// Samples for each second of processor time, as in Go.
const FREQUENCY: i32 = 100;
/// Code that must not be interrupted for a sample, because the stack cannot be read there safely.
const UNSAFE_LIBRARIES: [&str; 4] = ["libc", "libgcc", "pthread", "vdso"];

/// Takes samples for this time. Only one profile can be taken at a time.
pub(super) async fn profile(
    duration: Duration,
) -> Result<Vec<u8>, Box<dyn std::error::Error + Send + Sync>> {
    let sampling = start()?;
    tokio::time::sleep(duration).await;
    // Finding the names of functions takes a while.
    let encoded = tokio::task::spawn_blocking(move || {
        let report = sampling.report().build()?;
        Ok::<_, pprof::Error>(gzip::compress(&encode(&report)))
    });
    Ok(encoded.await??)
}

fn start() -> Result<ProfilerGuard<'static>, pprof::Error> {
    let builder = ProfilerGuardBuilder::default().frequency(FREQUENCY);
    builder.blocklist(&UNSAFE_LIBRARIES).build()
}

/// A profile. Texts and functions are referred to by number.
///
/// Source: `profile.proto` of pprof.
#[derive(Clone, PartialEq, Message)]
struct Profile {
    #[prost(message, repeated, tag = "1")]
    sample_type: Vec<ValueType>,
    #[prost(message, repeated, tag = "2")]
    sample: Vec<Sample>,
    #[prost(message, repeated, tag = "4")]
    location: Vec<Location>,
    #[prost(message, repeated, tag = "5")]
    function: Vec<Function>,
    #[prost(string, repeated, tag = "6")]
    string_table: Vec<String>,
    #[prost(int64, tag = "9")]
    time_nanos: i64,
    #[prost(int64, tag = "10")]
    duration_nanos: i64,
    #[prost(message, optional, tag = "11")]
    period_type: Option<ValueType>,
    #[prost(int64, tag = "12")]
    period: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
struct ValueType {
    #[prost(int64, tag = "1")]
    r#type: i64,
    #[prost(int64, tag = "2")]
    unit: i64,
}

/// A stack, beginning with the function that was running.
#[derive(Clone, PartialEq, Eq, Message)]
struct Sample {
    #[prost(uint64, repeated, tag = "1")]
    location_id: Vec<u64>,
    #[prost(int64, repeated, tag = "2")]
    value: Vec<i64>,
}

#[derive(Clone, PartialEq, Eq, Message)]
struct Location {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(message, repeated, tag = "4")]
    line: Vec<Line>,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
struct Line {
    #[prost(uint64, tag = "1")]
    function_id: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Message)]
struct Function {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(int64, tag = "2")]
    name: i64,
    #[prost(int64, tag = "4")]
    filename: i64,
}

fn encode(report: &Report) -> Vec<u8> {
    let period = 1_000_000_000 / i64::from(report.timing.frequency.max(1));
    // The first text must be empty. The next four are names and units of the values.
    let texts = ["", "samples", "count", "cpu", "nanoseconds"];
    let cpu = ValueType { r#type: 3, unit: 4 };
    let started = report.timing.start_time.duration_since(UNIX_EPOCH);
    let mut profile = Profile {
        sample_type: vec![ValueType { r#type: 1, unit: 2 }, cpu],
        string_table: texts.map(str::to_owned).to_vec(),
        time_nanos: nanos(started.unwrap_or_default()),
        duration_nanos: nanos(report.timing.duration),
        period_type: Some(cpu),
        period,
        ..Profile::default()
    };
    let mut known = HashMap::new();
    for (stack, count) in &report.data {
        let functions = stack.frames.iter().flatten();
        let location_id = functions
            .map(|function| {
                let name = (function.name(), function.filename().into_owned());
                *known
                    .entry(name)
                    .or_insert_with_key(|(name, file)| profile.add_function(name, file))
            })
            .collect();
        let count = *count as i64;
        profile.sample.push(Sample {
            location_id,
            value: vec![count, count * period],
        });
    }
    profile.encode_to_vec()
}

impl Profile {
    /// Adds a function with its location, which have the same number.
    fn add_function(&mut self, name: &str, file: &str) -> u64 {
        let id = self.function.len() as u64 + 1;
        let text = self.string_table.len() as i64;
        self.string_table.extend([name.to_owned(), file.to_owned()]);
        self.function.push(Function {
            id,
            name: text,
            filename: text + 1,
        });
        self.location.push(Location {
            id,
            line: vec![Line { function_id: id }],
        });
        id
    }
}

fn nanos(duration: Duration) -> i64 {
    i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;

    use super::*;

    #[inline(never)]
    fn keep_busy() -> u64 {
        (0..60_000_000).fold(0, |sum, number| black_box(sum ^ number))
    }

    #[test]
    fn a_busy_function_is_in_the_profile() {
        let sampling = start().unwrap();
        assert!(start().is_err());
        keep_busy();
        let report = sampling.report().build().unwrap();
        let profile = Profile::decode(&encode(&report)[..]).unwrap();
        let is_busy = |name: &String| name.contains("keep_busy");
        assert!(profile.string_table.iter().any(is_busy));
        assert!(profile.sample.iter().all(|sample| sample.value[0] > 0));
    }
}

//! Turns events of `tracing` into lines of the log.

use std::fmt::Debug;
use std::sync::{Mutex, PoisonError};
use std::time::UNIX_EPOCH;

use jiff::Zoned;
use tracing::field::{Field, Visit};
use tracing::subscriber::Interest;
use tracing::{Event, Metadata, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

use crate::heading::Heading;
use crate::line::{Line, short_location, short_place};
use crate::queue::{Queue, QueuedLine};
use crate::sampler::Sampler;
use crate::timestamp::timestamp;
use crate::value::{EventFields, Json, quoted};
use crate::{Level, LogFormat, error_chain, shortened};

/// Limit of the length of a field, in case it contains input that its caller has not shortened.
const FIELD_BYTES_MAX: usize = 16 << 10;

/// Formats events as lines and queues them for the outputs.
#[derive(Debug)]
pub struct LogLayer {
    level: Level,
    format: LogFormat,
    /// The journal limits the rate itself, and its entries have no stack traces.
    to_journal: bool,
    sampler: Mutex<Sampler>,
    pub(crate) queue: Queue,
}

impl LogLayer {
    pub(crate) fn new(level: Level, format: LogFormat, to_journal: bool, queue: Queue) -> LogLayer {
        LogLayer {
            level,
            format,
            to_journal,
            sampler: Mutex::default(),
            queue,
        }
    }

    fn admits(&self, metadata: &Metadata<'_>) -> bool {
        if !metadata.is_event() {
            return false;
        }
        // Events above level error arrive as errors. Their real level is in a field, which is read
        // later.
        let level = match Level::from(*metadata.level()) {
            Level::Error => Level::Fatal,
            other => other,
        };
        let from_us = is_ours(metadata.target()) || is_logger(metadata.target());
        let trace = *metadata.level() == tracing::Level::TRACE;
        level >= self.level && !trace && (from_us || self.level == Level::Debug)
    }

    fn write(&self, event: &Collected, target: &str, now: &Zoned) {
        let trace = if event.level >= Level::Error && !self.to_journal {
            format!("{target}\n\t{}", event.place)
        } else {
            String::new()
        };
        let text = Line {
            level: event.level,
            timestamp: &timestamp(now),
            logger: logger_name(target),
            caller: &event.caller,
            message: &event.message,
            fields: &event.fields,
            stacktrace: &trace,
        }
        .text(self.format);
        self.queue.push(QueuedLine {
            level: event.level,
            caller: event.caller.clone(),
            line: text,
        });
    }

    fn report_dropped(&self, now: &Zoned) {
        let dropped = self.queue.take_dropped();
        if dropped > 0 {
            let mut event = Collected::at(file!(), line!());
            event.level = Level::Warn;
            event.message = "log outputs are too slow; dropped lines".to_owned();
            event.put("dropped-lines", dropped.to_string());
            self.write(&event, module_path!(), now);
        }
    }
}

impl LogLayer {
    /// Whether an event is within the limit of its message. The journal has limits of its own.
    fn samples(&self, heading: &Heading) -> bool {
        if self.to_journal {
            return true;
        }
        let since_epoch = UNIX_EPOCH.elapsed().unwrap_or_default();
        let second = since_epoch.as_secs().cast_signed();
        let mut sampler = self.sampler.lock().unwrap_or_else(PoisonError::into_inner);
        sampler.admit(second, heading.level, &heading.message)
    }
}

impl<S: Subscriber> Layer<S> for LogLayer {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if self.admits(metadata) {
            Interest::always()
        } else {
            Interest::never()
        }
    }

    fn enabled(&self, metadata: &Metadata<'_>, _: Context<'_, S>) -> bool {
        self.admits(metadata)
    }

    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let metadata = event.metadata();
        // An overloaded member has many events that are not logged, so those must be cheap.
        let heading = Heading::of(event);
        if heading.level < self.level || !self.samples(&heading) {
            return;
        }
        let mut collected = Collected::at(
            metadata.file().unwrap_or("unknown"),
            metadata.line().unwrap_or(0),
        );
        event.record(&mut collected);
        collected.level = heading.level;
        collected.message = shortened(&heading.message, FIELD_BYTES_MAX).into_owned();
        let now = Zoned::now();
        self.write(&collected, metadata.target(), &now);
        self.report_dropped(&now);
    }
}

/// Whether an event comes from a crate of ferrod, whose target is then the path of its module.
fn is_ours(target: &str) -> bool {
    target.starts_with("ferrod")
}

/// Values of `logger` that ferrod uses, as etcd does.
const LOGGERS: [&str; 3] = ["raft", "etcd-client", "health"];

fn is_logger(target: &str) -> bool {
    LOGGERS.contains(&target)
}

/// The value of `logger`: one of [`LOGGERS`], or the name of a third-party crate. Modules of ferrod
/// have none.
fn logger_name(target: &str) -> Option<&str> {
    if is_ours(target) {
        return None;
    }
    target.split("::").next()
}

/// The contents of an event.
#[derive(Debug)]
struct Collected {
    level: Level,
    message: String,
    caller: String,
    /// The whole path of the file, and the line.
    place: String,
    fields: Vec<(String, String)>,
}

impl Collected {
    fn at(file: &str, line: u32) -> Collected {
        Collected {
            level: Level::Info,
            message: String::new(),
            caller: short_place(file, line),
            place: format!("{file}:{line}"),
            fields: Vec::new(),
        }
    }

    fn put(&mut self, name: &str, json: String) {
        let json = match json.len() > FIELD_BYTES_MAX {
            // A part of a JSON text is only valid as a string.
            true => quoted(&shortened(json.trim_start_matches('"'), FIELD_BYTES_MAX)),
            false => json,
        };
        self.fields.push((name.to_owned(), json));
    }
}

/// Collects all but the [`Heading`].
impl Visit for Collected {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "message" => {}
            "level" if Level::parse(value).is_some() => {}
            name => self.put(name, quoted(value)),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        if field.name() != "message" {
            self.put(field.name(), quoted(&format!("{value:?}")));
        }
    }

    fn record_error(&mut self, field: &Field, value: &(dyn std::error::Error + 'static)) {
        if let Some(Json(text)) = value.downcast_ref::<Json>() {
            self.put(field.name(), text.clone());
        } else if let Some(all) = value.downcast_ref::<EventFields>() {
            self.caller = short_location(all.caller);
            self.place = format!("{}:{}", all.caller.file(), all.caller.line());
            self.fields.extend(all.fields.iter().cloned());
        } else {
            self.put(field.name(), quoted(&error_chain(value)));
        }
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.put(field.name(), value.to_string());
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.put(field.name(), value.to_string());
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        // JSON has no infinities.
        self.put(field.name(), serde_json::Value::from(value).to_string());
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.put(field.name(), value.to_string());
    }
}

#[cfg(test)]
mod tests;

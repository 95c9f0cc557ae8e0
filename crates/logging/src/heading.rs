//! The parts of an event that decide whether it is logged.

use std::error::Error;
use std::fmt::{Debug, Write as _};

use tracing::Event;
use tracing::field::{Field, Visit};

use crate::Level;
use crate::value::EventFields;

/// The level and the message of an event.
pub(crate) struct Heading {
    pub(crate) level: Level,
    pub(crate) message: String,
}

impl Heading {
    /// Formats no other field.
    pub(crate) fn of(event: &Event<'_>) -> Heading {
        let mut heading = Heading {
            level: Level::from(*event.metadata().level()),
            message: String::new(),
        };
        event.record(&mut heading);
        heading
    }
}

impl Visit for Heading {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "message" => value.clone_into(&mut self.message),
            "level" => self.level = Level::parse(value).unwrap_or(self.level),
            _ => {}
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        if field.name() == "message" {
            write!(self.message, "{value:?}").expect("a String takes any text");
        }
    }

    fn record_error(&mut self, _: &Field, value: &(dyn Error + 'static)) {
        if let Some(all) = value.downcast_ref::<EventFields>() {
            self.level = all.level;
        }
    }
}

//! Finds a time in a log, although the clock of a member may have been wrong.
//!
//! A wrong clock makes the log pass a time twice: once truly, between two files that are close in
//! time, and once in the jump to or from the wrong time. So a narrow crossing wins over one that
//! encloses it by far. Only the times at which the clock was wrong are lost.

use jiff::{SignedDuration, Timestamp};

use crate::error::Error;
use crate::names::Moment;

/// The clocks of members may differ by this much without being wrong.
const SKEW_MAX: SignedDuration = SignedDuration::from_secs(2);
/// A smaller jump cannot be told from a pause between two writes.
const JUMP_MILLIS_MIN: i64 = 60_000;

/// A place where moments pass a time.
#[derive(Debug, Clone, Copy)]
struct Crossing {
    /// The number of moments before it.
    before: usize,
    low: Timestamp,
    high: Timestamp,
}

impl Crossing {
    fn millis(&self) -> i64 {
        self.high.as_millisecond() - self.low.as_millisecond()
    }

    fn is_inside(&self) -> bool {
        self.low != Timestamp::MIN && self.high != Timestamp::MAX
    }

    fn jumps_over(&self, other: &Crossing) -> bool {
        self.low <= other.low
            && other.high <= self.high
            && self.millis() >= 2 * other.millis() + JUMP_MILLIS_MIN
    }
}

/// All crossings, also before the first moment and after the last. There is at least one.
fn all(moments: &[Moment], time: Timestamp) -> Vec<Crossing> {
    let (mut found, mut low, mut peak) = (Vec::new(), Timestamp::MIN, None);
    for (before, high) in moments.iter().map(|it| it.time).enumerate() {
        if high > time {
            if peak.is_none() {
                found.push(Crossing { before, low, high });
            }
            peak = peak.max(Some(high));
        } else if peak.is_none_or(|peak| is_well_after(peak, high)) {
            (low, peak) = (high, None);
        }
    }
    if peak.is_none() {
        let high = if low == time { time } else { Timestamp::MAX };
        let before = moments.len();
        found.push(Crossing { before, low, high });
    }
    found
}

/// Where the time may be, among moments that are far apart: the numbers of moments before the first
/// and the last possible place. These include the moments that are nearest in time, because the
/// neighbours of a crossing may be the wrong ones.
pub(crate) fn bounds(moments: &[Moment], time: Timestamp) -> (usize, usize) {
    let times = || moments.iter().map(|it| it.time).zip(0..);
    let earlier = times().filter(|it| it.0 <= time).max().map(|it| it.1 + 1);
    let later = times().filter(|it| it.0 > time).min().map(|it| it.1);
    let places = all(moments, time)
        .into_iter()
        .map(|it| it.before)
        .chain(earlier)
        .chain(later);
    // A single moment has no other to show that it is wrong.
    let none = (moments.len(), usize::from(moments.len() == 1));
    places.fold(none, |(low, high), it| (low.min(it), high.max(it)))
}

/// How closely two neighbours enclose the time; `None` if none do.
pub(crate) fn narrowest_millis(moments: &[Moment], time: Timestamp) -> Option<i64> {
    let inside = all(moments, time).into_iter().filter(Crossing::is_inside);
    inside.map(|it| it.millis()).min()
}

/// The number of moments up to the time, at least 1; `None` if it is outside of them.
pub(crate) fn locate(moments: &[Moment], time: Timestamp) -> Result<Option<usize>, Error> {
    let all = all(moments, time);
    let inside = all.iter().filter(|it| it.is_inside());
    let Some(best) = inside.min_by_key(|it| it.millis()) else {
        return Ok(None);
    };
    let mut others = all.iter().filter(|it| it.before != best.before);
    let rival = others.find(|it| !it.jumps_over(best));
    let rival = rival.map(|it| &moments[it.before.saturating_sub(1)]);
    // The entries with the earlier times may have been written after the wanted one.
    let mut earlier = moments[..best.before].iter();
    let set_back = earlier.rfind(|it| it.time <= time && is_well_after(it.time, best.low));
    match rival.or(set_back) {
        None => Ok(Some(best.before)),
        Some(other) => Err(Error::Moment(format!(
            "the clock of a member was wrong, so the time {time:.3} is ambiguous: it may be near {other} or near {}. Use --to-revision",
            moments[best.before - 1]
        ))),
    }
}

pub(crate) fn is_well_after(one: Timestamp, other: Timestamp) -> bool {
    one.duration_since(other) > SKEW_MAX
}

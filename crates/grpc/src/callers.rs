//! Counts requests, bytes and time by caller and prefix, with bounded memory.
//!
//! Each runtime has a table of its own, so its lock blocks only for a report.

mod refusals;
mod subject;

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use ferrod_proto::usage::CallerReport;
use parking_lot::Mutex;

pub(crate) use refusals::{Refusals, is_refusal};
pub(crate) use subject::Subject;

/// A full table keeps the half of its rows that has had the most work recently.
const ROWS_MAX: usize = 1024;
/// Longer names are cut off.
const NAME_BYTES_MAX: usize = 64;
/// The caller of the row that takes the counts of the dropped ones.
const OTHERS: &str = "(others)";
/// A request counts as much as so many bytes.
const REQUEST_WEIGHT: u64 = 4096;

/// A caller and a prefix, encoded so that finding their row allocates nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Account(Vec<u8>);

impl Account {
    fn set(&mut self, name: &str, address: Option<IpAddr>, prefix: &[u8]) {
        let name = &name.as_bytes()[..name.len().min(NAME_BYTES_MAX)];
        self.0.clear();
        for part in [&octets(address)[..], &[name.len() as u8], name, prefix] {
            self.0.extend_from_slice(part);
        }
    }

    pub(crate) fn new(name: &str, address: Option<IpAddr>, prefix: &[u8]) -> Account {
        let mut account = Account::default();
        account.set(name, address, prefix);
        account
    }

    fn caller_and_prefix(&self) -> Option<(String, &[u8])> {
        let (address, rest) = self.0.split_first_chunk::<16>()?;
        let (name, prefix) = rest[1..].split_at(rest[0].into());
        let address = match IpAddr::from(*address).to_canonical() {
            address if address.is_unspecified() => "local".to_owned(),
            address => address.to_string(),
        };
        let caller = match name {
            [] => address,
            _ => format!("{}@{address}", String::from_utf8_lossy(name)),
        };
        Some((caller, prefix))
    }
}

/// What calls have cost.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Cost {
    pub(crate) requests: u64,
    pub(crate) writes: u64,
    pub(crate) received_bytes: u64,
    pub(crate) sent_bytes: u64,
    pub(crate) time: Duration,
    /// The time in fair queues.
    pub(crate) queued: Duration,
    pub(crate) refused: u64,
}

impl Cost {
    fn add(&mut self, other: &Cost) {
        self.requests += other.requests;
        self.writes += other.writes;
        self.received_bytes += other.received_bytes;
        self.sent_bytes += other.sent_bytes;
        self.time += other.time;
        self.queued += other.queued;
        self.refused += other.refused;
    }

    fn weight(&self) -> u64 {
        self.requests * REQUEST_WEIGHT + self.received_bytes + self.sent_bytes
    }
}

/// The callers of one runtime.
#[derive(Debug, Default)]
pub(crate) struct Callers(Mutex<Table>);

#[derive(Debug, Default)]
struct Table {
    /// With a weight that is halved whenever rows are dropped.
    rows: HashMap<Account, (Cost, u64)>,
    others: Cost,
    scratch: Account,
}

impl Callers {
    pub(crate) fn count(&self, name: &str, address: Option<IpAddr>, prefix: &[u8], cost: &Cost) {
        let mut table = self.0.lock();
        let mut account = std::mem::take(&mut table.scratch);
        account.set(name, address, prefix);
        table.count(&account, cost);
        table.scratch = account;
    }

    pub(crate) fn count_for(&self, account: &Account, cost: &Cost) {
        self.0.lock().count(account, cost);
    }

    /// The rows of all tables, the heaviest first.
    pub(crate) fn report<'c>(tables: impl Iterator<Item = &'c Callers>) -> Vec<CallerReport> {
        let mut sums: HashMap<Account, Cost> = HashMap::new();
        for table in tables.map(|callers| callers.0.lock()) {
            let rows = table
                .rows
                .iter()
                .map(|(account, (cost, _))| (account.clone(), cost));
            let others = (table.others.requests > 0).then(|| (Account::default(), &table.others));
            for (account, cost) in rows.chain(others) {
                sums.entry(account).or_default().add(cost);
            }
        }
        let mut sums: Vec<_> = sums.into_iter().collect();
        sums.sort_by(|(a, one), (b, other)| other.weight().cmp(&one.weight()).then(a.0.cmp(&b.0)));
        let row = |(account, cost): &(Account, Cost)| {
            let (caller, prefix) = account
                .caller_and_prefix()
                .unwrap_or((OTHERS.to_owned(), &[]));
            let micros = |time: Duration| time.as_micros().try_into().unwrap_or(u64::MAX);
            let mut row = CallerReport::default();
            row.caller = caller;
            row.prefix = prefix.to_vec().into();
            row.requests = cost.requests;
            row.writes = cost.writes;
            row.received_bytes = cost.received_bytes;
            row.sent_bytes = cost.sent_bytes;
            row.microseconds = micros(cost.time);
            row.queued_microseconds = micros(cost.queued);
            row.refused = cost.refused;
            row
        };
        sums.iter().map(row).collect()
    }
}

impl Table {
    fn count(&mut self, account: &Account, cost: &Cost) {
        if let Some((sum, weight)) = self.rows.get_mut(account) {
            sum.add(cost);
            *weight += cost.weight();
            return;
        }
        if self.rows.len() == ROWS_MAX {
            self.drop_light_rows();
        }
        self.rows.insert(account.clone(), (*cost, cost.weight()));
    }

    fn drop_light_rows(&mut self) {
        let mut rows: Vec<_> = self.rows.drain().collect();
        rows.select_nth_unstable_by_key(ROWS_MAX / 2, |(_, (_, weight))| *weight);
        for (_, (cost, _)) in rows.drain(..ROWS_MAX / 2) {
            self.others.add(&cost);
        }
        let halved = rows
            .into_iter()
            .map(|(account, (cost, weight))| (account, (cost, weight / 2)));
        self.rows.extend(halved);
    }
}

/// An address in the form of IPv6; zero for a unix socket.
pub(crate) fn octets(address: Option<IpAddr>) -> [u8; 16] {
    address.map_or([0; 16], |address| match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().octets(),
        IpAddr::V6(address) => address.octets(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heavy_caller_stays_among_many_light_ones_and_nothing_is_lost() {
        let (callers, address) = (Callers::default(), "10.0.0.1".parse().ok());
        let one = Cost {
            requests: 1,
            ..Cost::default()
        };
        for n in 0..50_000_u32 {
            callers.count("", None, &n.to_be_bytes(), &one);
            if n >= 10_000 && n % 100 == 0 {
                callers.count("app", address, b"/hot/", &one);
            }
        }
        let report = Callers::report([&callers].into_iter());
        assert!(report.len() <= ROWS_MAX + 1);
        assert_eq!(report.iter().map(|row| row.requests).sum::<u64>(), 50_400);
        let [others, hot] = [0, 1].map(|at| (&report[at].caller[..], &report[at].prefix[..]));
        assert_eq!(
            [others, hot],
            [(OTHERS, &b""[..]), ("app@10.0.0.1", b"/hot/")]
        );
        assert!(report[1].requests > 390);
    }
}

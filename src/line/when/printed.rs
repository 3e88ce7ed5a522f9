//! Reads the times that `date`, `journalctl` and the logs of servers print. They have the same
//! parts in many orders, so each word is recognised by itself.

use jiff::civil::{Date, Time};
use jiff::tz::{Offset, TimeZone};
use jiff::{Timestamp, ToSpan};

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
const WEEKDAYS: [&str; 7] =
    ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
/// Names of zones that have one meaning, and their hours east of UTC. Any other name, such as CST or
/// IST, must be that of this machine's zone.
const ZONES: [(&[&str], i8); 15] = [
    (&["Z", "UTC", "GMT", "WET"], 0),
    (&["CET", "WEST", "BST", "WAT"], 1),
    (&["CEST", "EET", "SAST"], 2),
    (&["EEST", "MSK", "EAT"], 3),
    (&["HKT", "AWST"], 8),
    (&["JST", "KST"], 9),
    (&["AEST"], 10),
    (&["AEDT"], 11),
    (&["NZST"], 12),
    (&["NZDT"], 13),
    (&["EDT"], -4),
    (&["EST", "CDT"], -5),
    (&["MDT"], -6),
    (&["MST", "PDT"], -7),
    (&["PST"], -8),
];

#[derive(Clone, Debug, Default)]
pub struct Printed {
    year: Option<i16>,
    month: Option<i8>,
    day: Option<i8>,
    time: Option<Time>,
    offset: Option<Offset>,
    zone: Option<String>,
    /// 0 for "today", 1 for "yesterday".
    days_ago: Option<i64>,
    /// 1 for Monday. It counts only without a date.
    weekday: Option<i8>,
}

/// Fills an empty slot. `None` if it is taken.
fn set<T>(slot: &mut Option<T>, value: T) -> Option<()> {
    slot.replace(value).is_none().then_some(())
}

impl Printed {
    /// `None` unless `text` has a time, with or without a date.
    pub fn read(text: &str) -> Option<Printed> {
        let mut printed = Printed::default();
        text.split_whitespace().try_for_each(|word| printed.add(word.trim_end_matches(',')))?;
        // A leap year, in which every day exists.
        let date = Date::new(
            printed.year.unwrap_or(2024),
            printed.month.unwrap_or(1),
            printed.day.unwrap_or(1),
        );
        let is_whole = printed.month.is_some() == printed.day.is_some()
            && (printed.year.is_none() || printed.month.is_some());
        let has_two_days = printed.days_ago.is_some() && printed.month.is_some();
        (is_whole && !has_two_days && date.is_ok() && printed.time.is_some()).then_some(printed)
    }

    fn add(&mut self, word: &str) -> Option<()> {
        let lower = word.to_ascii_lowercase();
        let is_name = |name: &&str| lower.len() >= 3 && name.starts_with(&lower);
        if let Some(half) = ["am", "pm"].iter().position(|half| *half == lower) {
            let time = self.time.filter(|time| (1..=12).contains(&time.hour()))?;
            let hour = time.hour() % 12 + if half == 0 { 0 } else { 12 };
            self.time = time.with().hour(hour).build().ok();
        } else if let Some((number, _)) = (1..).zip(MONTHS).find(|(_, name)| is_name(name)) {
            set(&mut self.month, number)?;
        } else if let Some((number, _)) = (1..).zip(WEEKDAYS).find(|(_, name)| is_name(name)) {
            set(&mut self.weekday, number)?;
        } else if let Some((ago, _)) =
            (0..).zip(["today", "yesterday"]).find(|(_, name)| *name == lower)
        {
            set(&mut self.days_ago, ago)?;
        } else if word.bytes().all(|byte| byte.is_ascii_alphabetic()) {
            if lower != "at" {
                set(&mut self.zone, word.to_ascii_uppercase())?;
            }
        } else if word.starts_with(['+', '-']) {
            let zoned = format!("2000-01-01T00:00{word}").parse::<Timestamp>().ok()?;
            let seconds = zoned.duration_until("2000-01-01T00:00Z".parse().ok()?).as_secs();
            set(&mut self.offset, Offset::from_seconds(seconds.try_into().ok()?).ok()?)?;
        } else if let Some((date, time)) = word.split_once('T') {
            self.add(date).and_then(|()| self.add(time))?;
        } else if word.contains(':') {
            let end = word.find(|c: char| !c.is_ascii_digit() && !":.,".contains(c));
            let (time, rest) = word.split_at(end.unwrap_or(word.len()));
            let zero = if time.find(':') == Some(1) { "0" } else { "" };
            set(&mut self.time, format!("{zero}{time}").parse().ok()?)?;
            return if rest.is_empty() { Some(()) } else { self.add(rest) };
        } else if let [year, month, day] = word.split(['-', '/']).collect::<Vec<_>>()[..] {
            set(&mut self.year, year.parse().ok().filter(|_| year.len() == 4)?)?;
            set(&mut self.month, month.parse().ok()?)?;
            set(&mut self.day, day.parse().ok()?)?;
        } else if word.len() == 4 {
            set(&mut self.year, word.parse().ok()?)?;
        } else {
            set(&mut self.day, word.parse().ok()?)?;
        }
        Some(())
    }

    /// `journalctl` prints neither a year nor a zone, and means the zone of the machine.
    fn is_from_journal(&self) -> bool {
        self.year.is_none() && self.month.is_some()
    }

    pub fn lacks_zone(&self) -> bool {
        self.offset.is_none() && self.zone.is_none() && !self.is_from_journal()
    }

    /// Refuses the name of a zone that raftlog would have to guess.
    pub fn check_zone(&self) -> Result<(), String> {
        match (&self.zone, self.time_zone()) {
            (Some(name), None) => {
                Err(format!("unknown time zone {name}: write an offset, such as +0100"))
            }
            _ => Ok(()),
        }
    }

    fn time_zone(&self) -> Option<TimeZone> {
        let name = match (self.offset, &self.zone) {
            (Some(offset), _) => return Some(TimeZone::fixed(offset)),
            (None, None) if self.is_from_journal() => return Some(TimeZone::system()),
            (None, None) => return Some(TimeZone::UTC),
            (None, Some(name)) => name.as_str(),
        };
        // The machine's zone has one name in winter, and perhaps another in summer.
        let (local, year) = (TimeZone::system(), self.year.unwrap_or(2026));
        let of_machine = [1, 7].into_iter().find_map(|month| {
            let noon = Date::new(year, month, 15).ok()?.at(12, 0, 0, 0);
            let info = local.to_offset_info(Offset::UTC.to_timestamp(noon).ok()?);
            (info.abbreviation() == name).then(|| info.offset())
        });
        let known = ZONES.iter().find(|(names, _)| names.contains(&name));
        of_machine.or_else(|| Offset::from_hours(known?.1).ok()).map(TimeZone::fixed)
    }

    /// Without a year or a date, this is the most recent such time before `now`.
    pub fn resolve(&self, now: Timestamp) -> Option<Timestamp> {
        let (zone, time) = (self.time_zone()?, self.time?);
        let today = zone.to_datetime(now).date();
        let at = |date: Date| zone.to_timestamp(date.to_datetime(time)).ok();
        let dates: Vec<_> = match (self.year, self.month.zip(self.day)) {
            (Some(year), Some((month, day))) => return at(Date::new(year, month, day).ok()?),
            // The 29th of February may be eight years ago.
            (None, Some((month, day))) => {
                (0..=8).map(|ago| Date::new(today.year() - ago, month, day)).collect()
            }
            (_, None) if let Some(ago) = self.days_ago => {
                return at(today.checked_sub(ago.days()).ok()?);
            }
            (_, None) => {
                let is_named = |date: &Date| {
                    self.weekday.is_none_or(|it| it == date.weekday().to_monday_one_offset())
                };
                (0..=7_i64)
                    .flat_map(|ago| today.checked_sub(ago.days()))
                    .filter(is_named)
                    .map(Ok)
                    .collect()
            }
        };
        dates.into_iter().flatten().filter_map(at).find(|time| *time <= now)
    }
}

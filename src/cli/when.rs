//! Parses the absolute and relative times that `--since` and `--until` accept.

use std::time::Duration;

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::Offset;
use jiff::{Span, Timestamp, ToSpan};

/// A time as it was typed. Its value may depend on the current time.
#[derive(Clone, Copy, Debug)]
pub enum When {
    /// A date and time with a zone.
    At(Timestamp),
    /// A date and time without a zone.
    DateAndTime(DateTime),
    /// A date alone.
    Day(Date),
    /// A time without a date: its most recent occurrence, today or yesterday.
    TimeOfDay(Time),
    /// A time span, counted back from now.
    Ago(Span),
    /// The whole day that is this many days before today.
    DaysAgo(i64),
}

impl When {
    pub fn of(text: &str) -> Result<When, String> {
        let text = text.trim();
        let typed = match text {
            "now" => Some(When::Ago(Span::new())),
            "today" => Some(When::DaysAgo(0)),
            "yesterday" => Some(When::DaysAgo(1)),
            _ => None,
        };
        // The parser for dates also accepts a date with a time, and ignores the time.
        let is_day = !text.contains([':', ' ', 'T', 't']);
        let typed = typed
            .or_else(|| text.parse().ok().filter(|_| is_day).map(When::Day))
            .or_else(|| text.parse().ok().map(When::At))
            .or_else(|| text.parse().ok().map(When::DateAndTime))
            .or_else(|| text.parse().ok().map(When::TimeOfDay))
            .or_else(|| text.parse().ok().map(|span: Span| When::Ago(span.abs())));
        typed.ok_or_else(|| {
            "write how long ago (2h, \"3 days\") or a time (14:00, \"2026-12-20 14:00\")".to_owned()
        })
    }

    /// Whether the value depends on a time zone that the user did not give.
    pub fn lacks_zone(self) -> bool {
        !matches!(self, When::At(_) | When::Ago(_))
    }

    /// As [`When::resolve_to_start`], but a day without a time resolves to its end.
    pub fn resolve_to_end(self, now: Duration) -> Option<Timestamp> {
        const TO_END_OF_DAY: Duration = Duration::from_nanos(24 * 3600 * 1_000_000_000 - 1);
        let time = self.resolve_to_start(now)?;
        match self {
            When::Day(_) | When::DaysAgo(_) => time.checked_add(TO_END_OF_DAY).ok(),
            _ => Some(time),
        }
    }

    /// Resolves to a timestamp. A day without a time resolves to its start, and a time without a
    /// zone is taken as UTC. `now` is the time since the Unix epoch. `None` if the result is
    /// outside the range of a [`Timestamp`].
    pub fn resolve_to_start(self, now: Duration) -> Option<Timestamp> {
        let seconds = i64::try_from(now.as_secs()).ok()?;
        let now = Timestamp::new(seconds, now.subsec_nanos().cast_signed()).ok()?;
        let now = Offset::UTC.to_datetime(now);
        let typed = match self {
            When::At(time) => return Some(time),
            When::DateAndTime(date) => date,
            When::Day(date) => DateTime::from_parts(date, Time::midnight()),
            When::TimeOfDay(time) => {
                let today = DateTime::from_parts(now.date(), time);
                if today <= now { today } else { today.checked_sub(1.day()).ok()? }
            }
            When::Ago(span) => now.checked_sub(span).ok()?,
            When::DaysAgo(days) => {
                let today = DateTime::from_parts(now.date(), Time::midnight());
                today.checked_sub(days.days()).ok()?
            }
        };
        Offset::UTC.to_timestamp(typed).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 03:00 on the 21st of December 2026.
    const NOW: Duration = Duration::from_secs(1_797_822_000);

    fn at(text: &str) -> String {
        let when = When::of(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        when.resolve_to_start(NOW).map_or_else(String::new, |time| time.to_string())
    }

    #[test]
    fn times_are_understood_as_people_type_them() {
        for (text, wanted) in [
            ("now", "2026-12-21T03:00:00Z"),
            ("2h", "2026-12-21T01:00:00Z"),
            ("-2h", "2026-12-21T01:00:00Z"),
            ("2 hours ago", "2026-12-21T01:00:00Z"),
            ("90 min", "2026-12-21T01:30:00Z"),
            ("1d12h", "2026-12-19T15:00:00Z"),
            ("3 days", "2026-12-18T03:00:00Z"),
            ("1 month", "2026-11-21T03:00:00Z"),
            ("today", "2026-12-21T00:00:00Z"),
            ("yesterday", "2026-12-20T00:00:00Z"),
            ("02:30", "2026-12-21T02:30:00Z"),
            ("23:00", "2026-12-20T23:00:00Z"),
            ("2026-12-20", "2026-12-20T00:00:00Z"),
            ("2026-12-20 14:00", "2026-12-20T14:00:00Z"),
            ("2026-12-20T14:00:05", "2026-12-20T14:00:05Z"),
            ("2026-12-20 14:00:05.417Z", "2026-12-20T14:00:05.417Z"),
            ("2026-12-20T14:00:00+01:00", "2026-12-20T13:00:00Z"),
        ] {
            assert_eq!(at(text), wanted, "{text}");
        }
    }

    #[test]
    fn a_day_without_a_time_lasts_until_its_end() {
        for (text, wanted) in [
            ("2026-12-20", "2026-12-20T23:59:59.999999999Z"),
            ("yesterday", "2026-12-20T23:59:59.999999999Z"),
            ("2026-12-20 14:00", "2026-12-20T14:00:00Z"),
            ("2h", "2026-12-21T01:00:00Z"),
        ] {
            let end = When::of(text).ok().and_then(|when| when.resolve_to_end(NOW));
            assert_eq!(end.map(|time| time.to_string()).as_deref(), Some(wanted), "{text}");
        }
    }

    #[test]
    fn an_invalid_time_is_refused() {
        for wrong in ["", "5", "soon", "2026-13-01", "25:00", "h"] {
            assert!(When::of(wrong).is_err(), "{wrong}");
        }
        assert_eq!(at("15000 years"), "", "too far in the past to be represented");
    }
}

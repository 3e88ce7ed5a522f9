//! Parses the absolute and relative times that `--since` and `--until` accept.

mod printed;

use std::time::Duration;

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::Offset;
use jiff::{Span, Timestamp, ToSpan};

use crate::line::when::printed::Printed;

/// A time as it was typed. Its value may depend on the current time.
#[derive(Clone, Debug)]
pub struct When {
    start: Start,
    /// How long it lasts: a day, or one step of its last digit.
    length: Span,
}

#[derive(Clone, Debug)]
enum Start {
    /// A date and time with a zone.
    At(Timestamp),
    /// A date and time without a zone.
    DateAndTime(DateTime),
    /// A time without a date: its most recent occurrence, today or yesterday.
    TimeOfDay(Time),
    /// A time span, counted back from now.
    Ago(Span),
    /// The day that is this many days before today.
    DaysAgo(i64),
    /// A date and time as another program prints it.
    Printed(Printed),
}

impl When {
    pub fn of(text: &str) -> Result<When, String> {
        let text = text.trim();
        let lasting = |length| move |start| When { start, length };
        let day = lasting(1.day());
        let named = match text.to_ascii_lowercase().as_str() {
            "now" => Some(lasting(Span::new())(Start::Ago(Span::new()))),
            "today" => Some(day(Start::DaysAgo(0))),
            "yesterday" => Some(day(Start::DaysAgo(1))),
            _ => None,
        };
        let first_day = |suffix: &str, length| {
            let date = format!("{}{suffix}", text.replace('/', "-")).parse::<Date>().ok()?;
            Some(lasting(length)(Start::DateAndTime(date.into())))
        };
        // The parser for dates also accepts a date with a time, and ignores the time.
        let days = || {
            first_day("", 1.day()).or(first_day("-01", 1.month())).or(first_day("-01-01", 1.year()))
        };
        // The parsers for times without a zone also accept a zone, and ignore it.
        let is_bare_time = text.contains(':')
            && text.bytes().all(|it| it.is_ascii_digit() || b":.,T".contains(&it));
        let with_time = || {
            let start = unix_time(text).or_else(|| text.parse().ok()).map(Start::At);
            start
                .or_else(|| {
                    text.parse().ok().filter(|_| !text.contains('[')).map(Start::DateAndTime)
                })
                .or_else(|| text.parse().ok().filter(|_| is_bare_time).map(Start::TimeOfDay))
                .or_else(|| Printed::read(text).map(Start::Printed))
        };
        let when = named
            .or_else(|| days().filter(|_| !text.contains([':', ' ', 'T', 't'])))
            .or_else(|| with_time().map(lasting(last_digit(text))))
            .or_else(|| {
                text.parse().ok().map(|span: Span| Start::Ago(span.abs())).map(lasting(Span::new()))
            });
        let when = when
            .ok_or("write how long ago (2h, \"3 days\") or a time (14:00, \"2026-12-20 14:00\")")?;
        match &when.start {
            Start::Printed(printed) => printed.check_zone().map(|()| when),
            _ => Ok(when),
        }
    }

    /// Whether the value is taken as UTC, because the user gave no time zone.
    pub fn lacks_zone(&self) -> bool {
        match &self.start {
            Start::At(_) | Start::Ago(_) => false,
            Start::Printed(printed) => printed.lacks_zone(),
            _ => true,
        }
    }

    /// As [`When::resolve_to_start`], but resolves to the last nanosecond that is printed like this
    /// time.
    pub fn resolve_to_end(&self, now: Duration) -> Option<Timestamp> {
        let start = self.resolve_to_start(now)?;
        if self.length.is_zero() {
            return Some(start);
        }
        let end = Offset::UTC.to_datetime(start).checked_add(self.length).ok()?;
        Offset::UTC.to_timestamp(end).ok()?.checked_sub(1.nanosecond()).ok()
    }

    /// Resolves to a timestamp. A day without a time resolves to its start, and a time without a
    /// zone is taken as UTC. `now` is the time since the Unix epoch. `None` if the result is
    /// outside the range of a [`Timestamp`].
    pub fn resolve_to_start(&self, now: Duration) -> Option<Timestamp> {
        let seconds = i64::try_from(now.as_secs()).ok()?;
        let instant = Timestamp::new(seconds, now.subsec_nanos().cast_signed()).ok()?;
        let now = Offset::UTC.to_datetime(instant);
        let typed = match &self.start {
            Start::At(time) => return Some(*time),
            Start::Printed(printed) => return printed.resolve(instant),
            Start::DateAndTime(date) => *date,
            Start::TimeOfDay(time) => {
                let today = DateTime::from_parts(now.date(), *time);
                if today <= now { today } else { today.checked_sub(1.day()).ok()? }
            }
            Start::Ago(span) => now.checked_sub(span).ok()?,
            Start::DaysAgo(days) => DateTime::from(now.date()).checked_sub(days.days()).ok()?,
        };
        Offset::UTC.to_timestamp(typed).ok()
    }
}

/// Seconds since 1970: `@1795250043`, or without the `@` if they have ten digits.
fn unix_time(text: &str) -> Option<Timestamp> {
    let has_ten_digits = text.split('.').next().is_some_and(|seconds| seconds.len() == 10);
    let seconds = text.strip_prefix('@').or(has_ten_digits.then_some(text))?;
    let is_number = seconds.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    Timestamp::from_duration(format!("{seconds}s").parse().ok().filter(|_| is_number)?).ok()
}

/// The step of the last digit in `text`: a minute, a second, or a part of one.
fn last_digit(text: &str) -> Span {
    // What follows the whole seconds. The offset of a zone has a colon too.
    let after_seconds = match text.split_once(':') {
        Some((_, minutes)) => minutes.get(2..).and_then(|rest| rest.strip_prefix(':')?.get(2..)),
        None => unix_time(text)
            .map(|_| text.trim_start_matches(|c: char| c == '@' || c.is_ascii_digit())),
    };
    let Some(rest) = after_seconds else {
        return if text.contains(':') { 1.minute() } else { Span::new() };
    };
    let fraction = rest.strip_prefix(['.', ',']).unwrap_or_default();
    let digits = fraction.bytes().take_while(u8::is_ascii_digit).take(9);
    digits.fold(1_000_000_000, |step: i64, _| step / 10).nanoseconds()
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
            ("2026", "2026-01-01T00:00:00Z"),
            ("2026/11/21", "2026-11-21T00:00:00Z"),
            ("2026-11-21 8:34", "2026-11-21T08:34:00Z"),
            ("8:34", "2026-12-20T08:34:00Z"),
            ("03:40:57+01:00", "2026-12-21T02:40:57Z"),
            ("21:40:57-05:00", "2026-12-21T02:40:57Z"),
            ("03:41+0100", "2026-12-21T02:41:00Z"),
            ("yesterday 01:04", "2026-12-20T01:04:00Z"),
            ("Yesterday at 14:04 CET", "2026-12-20T13:04:00Z"),
            ("friday 14:04", "2026-12-18T14:04:00Z"),
        ] {
            assert_eq!(at(text), wanted, "{text}");
        }
    }

    #[test]
    fn what_date_and_journalctl_print_means_the_same() {
        for text in [
            "2026-11-21 08:34:03 UTC",
            "2026-11-21 09:34:03 +0100",
            "2026-11-21 09:34:03 +0100 CET",
            "2026-11-21T09:34:03+0100",
            "2026-11-21T08:34:03,000000000+00:00",
            "2026/11/21 08:34:03",
            "Sat 2026-11-21 08:34:03 UTC",
            "Sat 2026-11-21 09:34:03 CET",
            "Sat Nov 21 08:34:03 UTC 2026",
            "Sat Nov 21 12:34:03 AM PST 2026",
            "Sat 21 Nov 2026 05:34:03 PM JST",
            "Sat Nov 21 11:34:03 +03 2026",
            "Sat, 21 Nov 2026 03:34:03 -0500",
            "@1795250043",
            "1795250043.000000",
        ] {
            assert_eq!(at(text), "2026-11-21T08:34:03Z", "{text}");
        }
    }

    #[test]
    fn a_day_without_a_time_lasts_until_its_end() {
        for (text, wanted) in [
            ("2026-12-20", "2026-12-20T23:59:59.999999999Z"),
            ("yesterday", "2026-12-20T23:59:59.999999999Z"),
            ("2026-12-20 14:00", "2026-12-20T14:00:59.999999999Z"),
            ("2026-12-20 14:00+01:00", "2026-12-20T13:00:59.999999999Z"),
            ("2026-12-20 14:00:05", "2026-12-20T14:00:05.999999999Z"),
            ("2026-12-20 14:00:05.807Z", "2026-12-20T14:00:05.807999999Z"),
            ("@1795250043", "2026-11-21T08:34:03.999999999Z"),
            ("2026-02", "2026-02-28T23:59:59.999999999Z"),
            ("2h", "2026-12-21T01:00:00Z"),
        ] {
            let end = When::of(text).ok().and_then(|when| when.resolve_to_end(NOW));
            assert_eq!(end.map(|time| time.to_string()).as_deref(), Some(wanted), "{text}");
        }
    }

    #[test]
    fn an_invalid_time_is_refused() {
        for wrong in [
            "",
            "5",
            "soon",
            "2026-13-01",
            "25:00",
            "h",
            "2026-11-21 08:34 XYZT",
            "Nov 31 2026 08:34",
        ] {
            assert!(When::of(wrong).is_err(), "{wrong}");
        }
        assert_eq!(at("15000 years"), "", "too far in the past to be represented");
    }
}

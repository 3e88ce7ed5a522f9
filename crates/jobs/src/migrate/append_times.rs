//! Counts the append times of a migration by their encoding, and reports which servers can read
//! them. An append time records when the leader received an entry. go-msgpack has an old and a new
//! form for times. Some servers read only one of the two, and fail to start if the log contains the
//! other form.

use raftlog_model::{AppendInstant, AppendTime, TimeForm, Zone};
use raftlog_store::Owner;
use raftlog_store::codec::time_in_form;
use raftlog_store::releases::{Trouble, readers_of_times};

/// How many append times are written in each form.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct AppendTimeCounts {
    /// Times in the old form.
    old: u64,
    /// Times in the new form.
    new: u64,
    /// Times that lose their non-UTC zone because they are written in UTC.
    zones_lost: u64,
}

impl AppendTimeCounts {
    /// Counts an entry's time under the form that will be written: `chosen` if given, otherwise the
    /// time's existing form.
    pub(super) fn add(&mut self, time: AppendTime, chosen: Option<TimeForm>) {
        let written = chosen.map_or(time, |form| time_in_form(time, form));
        let zone = |time| match time {
            AppendTime::At(AppendInstant { zone, .. }) => zone,
            _ => Zone::Utc,
        };
        self.zones_lost += u64::from(zone(time) != zone(written));
        match written {
            AppendTime::At(AppendInstant { form: TimeForm::Old, .. }) => self.old += 1,
            AppendTime::At(AppendInstant { form: TimeForm::New, .. }) => self.new += 1,
            AppendTime::Absent | AppendTime::Nil => {}
        }
    }

    /// Adds the counts of two groups.
    pub(super) fn plus(self, other: AppendTimeCounts) -> AppendTimeCounts {
        AppendTimeCounts {
            old: self.old + other.old,
            new: self.new + other.new,
            zones_lost: self.zones_lost + other.zones_lost,
        }
    }

    /// Notes for the plan: which servers can read the times, and how many times lose their zone.
    /// Empty if no entry has a time.
    pub(super) fn notes(self) -> Vec<String> {
        let zones = (self.zones_lost > 0)
            .then(|| format!("append times converted to UTC: {}", self.zones_lost));
        self.readers_note().into_iter().chain(zones).collect()
    }

    fn readers_note(self) -> Option<String> {
        let (count, word, form) = match (self.old, self.new) {
            (0, 0) => return None,
            (old, 0) => (old, "old", TimeForm::Old),
            (0, new) => (new, "new", TimeForm::New),
            (old, new) => {
                return Some(format!(
                    "{old} entries store their append time in the old form and {new} in the new \
                     form, and not every server reads both; --time-form converts all of them to \
                     one form"
                ));
            }
        };
        Some(format!(
            "{count} entries store their append time in the {word} form, {}",
            readers_of_times(form)
        ))
    }

    /// If some releases of `server` cannot read the times, returns the reason and the form that
    /// those releases can read.
    pub(super) fn unreadable_by(self, server: Owner) -> Option<(String, TimeForm)> {
        let forms = [
            (TimeForm::Old, self.old, "old", TimeForm::New),
            (TimeForm::New, self.new, "new", TimeForm::Old),
        ];
        forms.into_iter().filter(|(_, count, ..)| *count > 0).find_map(
            |(form, count, word, readable)| {
                let releases = server.in_words(server.refusal(Trouble::Times(form))?.releases);
                let times = if count == 1 { "time is" } else { "times are" };
                let what = format!(
                    "{count} append {times} in the {word} form, which {releases} cannot read"
                );
                Some((what, readable))
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_that_cannot_read_a_time_form_are_named() {
        let old = AppendTimeCounts { old: 3, ..AppendTimeCounts::default() };
        let both = old.plus(AppendTimeCounts { new: 2, ..AppendTimeCounts::default() });
        assert_eq!(old.unreadable_by(Owner::with_id("dkron").unwrap()), None);
        assert!(old.unreadable_by(Owner::with_id("openbao").unwrap()).is_some_and(
            |(words, wanted)| { words.contains("OpenBao before 2.5") && wanted == TimeForm::New }
        ));
        assert!(
            both.unreadable_by(Owner::with_id("dkron").unwrap())
                .is_some_and(|(words, _)| words.starts_with("2 "))
        );
        assert_eq!(both.unreadable_by(Owner::with_id("nomad").unwrap()), None);
        let one = AppendTimeCounts { old: 1, ..AppendTimeCounts::default() };
        assert!(
            one.unreadable_by(Owner::with_id("openbao").unwrap()).is_some_and(|(words, _)| {
                words.starts_with("1 append time is in the old form")
            })
        );
        assert!(both.notes()[0].contains("in the old form and 2 in the new form"));
        assert_eq!(AppendTimeCounts::default().notes(), Vec::<String>::new());
    }

    #[test]
    fn times_are_counted_by_written_form_and_lost_zones_are_reported() {
        let instant = AppendInstant {
            unix_seconds: 1_700_000_000,
            nanoseconds: 1,
            form: TimeForm::Old,
            zone: Zone::East { seconds: 3_600 },
        };
        let written = |chosen| {
            let mut times = AppendTimeCounts::default();
            [AppendTime::Absent, AppendTime::Nil, AppendTime::At(instant)]
                .into_iter()
                .for_each(|time| times.add(time, chosen));
            times
        };
        assert_eq!(written(None), AppendTimeCounts { old: 1, new: 0, zones_lost: 0 });
        assert_eq!(
            written(Some(TimeForm::New)),
            AppendTimeCounts { old: 0, new: 1, zones_lost: 1 }
        );
        // The old form has no nil, so a nil time is written as the zero time.
        assert_eq!(
            written(Some(TimeForm::Old)),
            AppendTimeCounts { old: 2, new: 0, zones_lost: 0 }
        );
        assert!(written(Some(TimeForm::New)).notes()[1].ends_with("converted to UTC: 1"));
    }
}

//! The errors for a log that `--wal-dir` hides, each with steps that delete nothing.

use std::path::Path;

use raftlog_model::remedy::{Loss, Precaution, Procedure, Word};
use raftlog_model::{Code, Finding, Severity, Verb};

use crate::api::place_of;
use crate::formats::etcd_wal::hidden::LogDirectories;

const MOVE_LOG: &str = "move-log";
const CHOOSE_LOG: &str = "choose-log";

impl LogDirectories<'_> {
    pub(super) fn only_log(self) -> Finding {
        let given = self.given.display();
        let mut found = format!("the log is here, but the --wal-dir {given} has no log");
        let mut procedure = Procedure::new(MOVE_LOG, Loss::Nothing);
        if let Some(applied) = self.applied_after_log() {
            found += &format!(
                ".\nThe key-value store has applied entry {applied}, which this log does not reach"
            );
            procedure = procedure.say(&format!(
                "this may be an outdated copy: if the disk of {given} is not mounted, mount it, \
                 and take none of the other steps"
            ));
        }
        let say = "stop etcd if it is running, and move the segments into the --wal-dir";
        let procedure = procedure
            .step(say, self.move_to_given())
            .say("or leave the log where it is, and drop --wal-dir, both for etcd and for raftlog");
        let harm = "it would begin a second log";
        self.error(found, procedure)
            .with_precaution(Precaution::StayStopped { server: "etcd with --wal-dir", harm })
    }

    pub(super) fn split_log(self) -> Finding {
        let found = format!(
            "some segments of the log are here, and the others are in the --wal-dir {}",
            self.given.display()
        );
        let say = "stop etcd if it is running, and move the remaining segments into the --wal-dir";
        let procedure = Procedure::new(MOVE_LOG, Loss::Nothing).step(say, self.move_to_given());
        self.error(found, procedure).with_precaution(stay_stopped())
    }

    /// For a log that has every write of the log in the `--wal-dir`, and `count` more.
    pub(super) fn newer_log(self, count: u64, loses_vote: bool) -> Finding {
        let found = format!(
            "this log has {} that the log in the --wal-dir {} lacks, and that log has no write of \
             its own",
            writes(count),
            self.given.display()
        );
        let say = "stop etcd if it is running, set the log in the --wal-dir aside, and move this \
            log there";
        let loss = if loses_vote { Loss::Vote } else { Loss::Nothing };
        let mut procedure = Procedure::new(MOVE_LOG, loss).step(say, self.replace_given());
        if loses_vote {
            procedure = procedure.say(
                "that loses the member's newest vote: if the cluster has other members, start \
                 this member only after they have elected a leader",
            );
        }
        self.error(found, procedure).with_precaution(stay_stopped())
    }

    /// For two logs of which neither can replace the other. `of_given` describes the second.
    pub(super) fn parted_logs(self, count: u64, of_given: &str) -> Finding {
        let (usual, given) = (self.usual.display(), self.given.display());
        let found = format!(
            "the member has two logs: this log has {} that the log in the --wal-dir {given} \
             lacks, and that log {of_given}",
            writes(count)
        );
        let inspect = |log: &Path| {
            [
                Word::Raftlog(Verb::Inspect),
                Word::path(log),
                Word::Switch("entries"),
                Word::Switch("alone"),
            ]
        };
        let procedure = Procedure::new(CHOOSE_LOG, Loss::LaterWrites)
            .step(&format!("to see the writes in {usual}"), inspect(self.usual))
            .step(&format!("to see the writes in {given}"), inspect(self.given))
            .say(
                "The logs cannot be merged: choosing one loses the writes that only the other \
                 has, unless other members have them or you repeat them",
            )
            .say("Stop etcd if it is running, and run only one of the next two commands")
            .step(
                &format!("to keep the log of {usual}, and lose the writes of {given}"),
                self.replace_given(),
            )
            .step(
                &format!("to keep the log of {given}, and lose the writes of {usual}"),
                set_aside(self.usual),
            )
            .say("Keep the log that was set aside: `raftlog repair` accepts it as a --base");
        self.error(found, procedure)
            .with_precaution(stay_stopped())
            .with_precaution(Precaution::Refrain("delete either log"))
    }

    fn error(self, found: String, procedure: Procedure) -> Finding {
        let verify = [Word::Raftlog(Verb::Verify), Word::Node(self.node.to_owned())];
        let procedure = procedure.step("before etcd starts with --wal-dir, check again", verify);
        Finding::note(Code::HARMFUL_START, found)
            .as_severity(Severity::Error)
            .at(place_of(self.usual))
            .with_remedy(raftlog_model::Remedy::from(procedure.local()))
    }

    /// The directories are usually on different disks, where a move is a copy that needs a sync.
    fn move_to_given(self) -> Vec<Word> {
        let target = [Word::path(self.given), Word::Shell("&& sync")];
        [&[Word::Shell("mv -n")], &segments_in(self.usual)[..], &target].concat()
    }

    fn replace_given(self) -> Vec<Word> {
        let mut command = set_aside(self.given);
        command.push(Word::Shell("&&"));
        command.extend(self.move_to_given());
        command
    }
}

/// The command fails if it is run twice, or after its alternative, because the directory then exists.
fn set_aside(log: &Path) -> Vec<Word> {
    let mut command = vec![Word::Shell("mkdir -m 700"), Word::Aside, Word::Shell("&& mv")];
    command.extend(segments_in(log));
    command.push(Word::Aside);
    command
}

fn segments_in(log: &Path) -> [Word; 3] {
    [Word::path(log), Word::Glue, Word::Shell("/*.wal")]
}

fn stay_stopped() -> Precaution {
    Precaution::StayStopped { server: "the member", harm: "" }
}

pub(super) fn writes(count: u64) -> String {
    if count == 1 { "1 write".to_owned() } else { format!("{count} writes") }
}

//! The failures of a benchmark.

use raftlog_bench as bench;
use raftlog_jobs::advice::{Context, Invocation, Step, shell};
use raftlog_jobs::failure::{Fact, Failure, Kind, for_io, for_store};
use raftlog_jobs::words;
use raftlog_model::Verb;

pub fn for_bench(error: bench::Error, context: &Context) -> Box<Failure> {
    let message = error.to_string();
    let free_space = || shell("df -h").argument(&context.path);
    match error {
        bench::Error::Io(error) => for_io(&error, context),
        bench::Error::Store(error) => for_store(error, context),
        bench::Error::NoSpace { needed_bytes, free_bytes, .. } => {
            let mut failure = Failure::new(Kind::NoSpace, message);
            failure
                .facts
                .push(Fact::Stated("expected", format!("{} free", words::size(needed_bytes))));
            failure.facts.push(Fact::Stated("found", words::size(free_bytes)));
            failure.hint("choose a smaller benchmark, or use another --dir").command(free_space())
        }
        bench::Error::Job { .. } | bench::Error::Engine { .. } => {
            Failure::new(Kind::Io, message).command(free_space())
        }
        bench::Error::NoJob { .. } => Failure::new(Kind::Usage, message).hints([Step::both(
            "to list all job names",
            Invocation::new(Verb::Bench).switch("jobs").flag("log", "100x128").flag("rounds", "1"),
        )]),
        bench::Error::Cancelled => Failure::cancelled(context.signal_exit),
    }
}

//! [`Adapter`]: what turns a [`Group`] into the log store of a Raft library.

use crate::error::Error;
use crate::group::Group;
use crate::program::{Program, Types};

/// A log store that [`Builder`](crate::Builder) and [`Groups`](crate::Groups) can open.
///
/// The `LogStore` of each adapter implements this trait. Do not implement it for other types.
pub trait Adapter: From<Group> + Send + 'static {
    /// What a call that waits for the disk returns: a result, or a future of one.
    type Outcome<T: Send + 'static>;

    /// How the program encodes its log.
    #[doc(hidden)]
    fn program() -> Program;

    /// How the program decodes its records, if the Raft library lets it choose their types.
    #[doc(hidden)]
    fn types() -> Option<Types> {
        None
    }

    /// Does work that waits for the disk.
    #[doc(hidden)]
    fn run<T: Send + 'static>(
        work: impl FnOnce() -> Result<T, Error> + Send + 'static,
    ) -> Self::Outcome<T>;
}

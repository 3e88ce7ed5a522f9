//! For stores that show the log of another store differently.

/// Implements the methods of [`Store`](super::Store) that describe the files, by calling the store in
/// the given field.
#[doc(hidden)]
#[macro_export]
macro_rules! forward_files_to {
    ($field:ident) => {
        fn format(&self) -> $crate::api::Format {
            self.$field.format()
        }

        fn files(&self) -> &[$crate::api::StoreFile] {
            self.$field.files()
        }

        fn opening_findings(&self) -> Vec<raftlog_model::Finding> {
            self.$field.opening_findings()
        }

        fn check(
            &self,
            level: $crate::api::Level,
            progress: &mut dyn FnMut(u64) -> std::ops::ControlFlow<()>,
        ) -> Result<$crate::api::Checked, $crate::api::StoreError> {
            self.$field.check(level, progress)
        }

        fn space(&self) -> Result<$crate::api::Space, $crate::api::StoreError> {
            self.$field.space()
        }
    };
}

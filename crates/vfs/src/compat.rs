//! Names of earlier releases, which programs may still use.

impl crate::full::FullDisk {
    #[doc(hidden)]
    #[deprecated = "use `reporting_free_space`"]
    pub fn telling(self) -> Self {
        self.reporting_free_space()
    }
}

#[cfg(feature = "sim")]
pub(crate) mod sim {
    pub use crate::sim::ImageSampling as Tries;
}

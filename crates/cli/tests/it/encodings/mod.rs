//! Files in every encoding, at every entrance.

mod files;

//! Background work: anchors, mail, webhooks, sharing what is in use, and watching health and resources.
//!
//! Tasks share the service's state but run separately from requests, so that a slow receiver delays no response.

pub(crate) mod anchors;
pub(crate) mod health;
pub(crate) mod mail;
pub(crate) mod resources;
pub(crate) mod shared_use;
pub(crate) mod waking;
pub(crate) mod webhook;

//! Background work: anchors, mail, webhooks, and watching health and resources.
//!
//! Tasks read the shared service, and run apart from requests, so that a slow receiver delays no answer.

pub(crate) mod anchors;
pub(crate) mod health;
pub(crate) mod mail;
pub(crate) mod resources;
pub(crate) mod webhook;

//! A service that runs models, and only those that the group allows.

use althing::{Context, Event, GrantKind, Head, Ledger, LedgerError, Subject};

/// A service beside its group's ledger.
pub struct Service {
    ledger: Ledger,
    /// The last entry that was dealt with. Keep it with your own data, and go on from there after a restart.
    pub seen: Head,
}

impl Service {
    /// Reads the history and checks every entry.
    pub fn start(dir: &str, seen: Head) -> Result<Self, LedgerError> {
        let ledger = Ledger::open(dir)?;
        Ok(Self { ledger, seen })
    }

    /// Runs a model if it is allowed. A revocation applies from the next call on, whichever process recorded it.
    pub fn run(&self, model: &Subject, input: f64) -> Result<f64, String> {
        let verdict = self
            .ledger
            .check(GrantKind::Model, model, &Context::default());
        let verdict = verdict.map_err(|error| error.to_string())?;
        if !verdict.is_allowed() {
            return Err(format!("{model} may not run: {}", verdict.reason));
        }
        Ok(input * 2.0)
    }

    /// Tells of every model that was recalled since the last time. After an error, the next call misses nothing.
    pub fn recalls(&mut self) -> Result<Vec<Subject>, Box<dyn std::error::Error>> {
        let mut recalled = Vec::new();
        let mut seen = self.seen;
        let mut entries = self.ledger.subscribe(seen);
        while let Some(entry) = entries.next_within(std::time::Duration::ZERO)? {
            seen = entry.head();
            if let Event::AuthorizationRevoked { subject, .. } = entry.event {
                recalled.push(subject);
            }
        }
        self.seen = seen;
        Ok(recalled)
    }
}

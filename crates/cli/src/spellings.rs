//! Tests that a duration or a date means the same in every flag and form.
//!
//! The flags come from the command definition, so a new one is tested without being listed here.

use std::any::TypeId;
use std::time::Duration;

use clap::{Arg, ArgMatches, Command, CommandFactory as _};
use serde_json::Value;

use crate::args::CliArgs;
use althing::ledger::past::HistoryPoint;
use althing::{ProposalKind, Seconds, Timestamp};
use althing_app::import::ImportTerms;
use althing_views::forms::ProposalForm;
use althing_views::input::Length;

const DAY: u64 = 86_400;

/// Each spelling with its seconds, or with the way out that its error names.
const DURATIONS: &[(&str, Result<u64, &str>)] = &[
    ("30s", Ok(30)),
    ("1m", Ok(60)),
    ("90 minutes", Ok(5_400)),
    ("12h", Ok(43_200)),
    ("1 day 12 hours", Ok(129_600)),
    ("30d", Ok(30 * DAY)),
    ("Two weeks", Ok(14 * DAY)),
    ("6 months", Ok(180 * DAY)),
    ("12 months", Ok(365 * DAY)),
    ("one year", Ok(365 * DAY)),
    ("1y", Ok(365 * DAY)),
    ("1 year and 6 months", Ok(545 * DAY)),
    ("3M", Err("such as")),
    ("1.5 years", Err("such as")),
    ("-1d", Err("such as")),
    ("101 years", Err("such as")),
];

const MARCH_31: Result<&str, &str> = Ok("2027-03-31");

/// Each spelling with its day, or with the way out that its error names.
const DATES: &[(&str, Result<&str, &str>)] = &[
    ("2027-03-31", MARCH_31),
    ("31.03.2027", MARCH_31),
    ("31/03/2027", MARCH_31),
    ("3/31/2027", MARCH_31),
    ("31 March 2027", MARCH_31),
    ("March 31st, 2027", MARCH_31),
    ("2027-03-31T09:30:00Z", MARCH_31),
    ("31 Mar 2027, 09:30 UTC", MARCH_31),
    ("01.04.2027 01:30 CEST", MARCH_31),
    ("01.02.2027", Ok("2027-02-01")),
    ("01/02/2027", Err("write 2027-02-01 or 2027-01-02")),
    ("31.02.2027", Err("such as")),
    ("2027-03-31 09:30 IST", Err("such as")),
];

/// One flag of one command.
struct Flag {
    name: String,
    arg: Arg,
}

impl Flag {
    fn all() -> Vec<Self> {
        let mut flags = Vec::new();
        let mut commands = vec![CliArgs::command()];
        while let Some(command) = commands.pop() {
            commands.extend(command.get_subcommands().cloned());
            for arg in command.get_arguments() {
                flags.push(Self {
                    name: format!("{} {}", command.get_name(), arg.get_id()),
                    arg: arg.clone(),
                });
            }
        }
        flags
    }

    fn has_value_name(&self, names: &[&str]) -> bool {
        let own = self.arg.get_value_names().unwrap_or_default();
        own.iter().any(|name| names.contains(&name.as_str()))
    }

    fn holds<T: 'static>(&self) -> bool {
        self.arg.get_value_parser().type_id() == TypeId::of::<T>()
    }

    fn is_duration(&self) -> bool {
        self.has_value_name(&["DURATION"])
            || self.holds::<Seconds>()
            || self.holds::<Length>()
            || self.holds::<Duration>()
    }

    fn is_date(&self) -> bool {
        self.has_value_name(&["DATE", "TIME"])
            || self.holds::<Timestamp>()
            || self.holds::<HistoryPoint>()
    }

    fn parse(&self, text: &str) -> Result<ArgMatches, String> {
        let value = Arg::new("value").value_parser(self.arg.get_value_parser().clone());
        let command = Command::new("althing").arg(value);
        let matches = command.try_get_matches_from(["althing", "--", text]);
        matches.map_err(|error| error.to_string())
    }

    fn seconds(&self, text: &str) -> Result<u64, String> {
        let mut matches = self.parse(text)?;
        Ok(if self.holds::<Duration>() {
            matches.remove_one::<Duration>("value").unwrap().as_secs()
        } else if self.holds::<Length>() {
            let length: Length = matches.remove_one("value").unwrap();
            length.nominal().get()
        } else {
            matches.remove_one::<Seconds>("value").unwrap().get()
        })
    }

    fn time(&self, text: &str) -> Result<Timestamp, String> {
        // This flag also takes a duration, so it is read once the ledger's time is known.
        if self.arg.get_id() == "review_by" {
            return ImportTerms::read_review_date(text, Timestamp::EARLIEST);
        }
        let mut matches = self.parse(text)?;
        if !self.holds::<HistoryPoint>() {
            return Ok(matches.remove_one("value").unwrap());
        }
        match matches.remove_one("value").unwrap() {
            HistoryPoint::Time(time) => Ok(time),
            HistoryPoint::Seq(seq) => Err(format!("entry {seq}")),
        }
    }
}

/// A form's field, and the field of the signed proposal that it fills.
struct FormField {
    kind: ProposalKind,
    name: &'static str,
    signed: &'static str,
}

impl FormField {
    const fn new(kind: ProposalKind, name: &'static str, signed: &'static str) -> Self {
        Self { kind, name, signed }
    }

    fn read(&self, text: &str) -> Result<Value, String> {
        let pairs = [
            (self.name, text),
            ("title", "Test"),
            ("subject", "triage"),
            ("target", "*"),
            ("rules", "on"),
            ("rule.0.name", "slow"),
            ("rule.0.authorize-model", "on"),
        ];
        let pairs = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let draft = ProposalForm::from_pairs(self.kind, pairs).draft();
        let draft = draft.map_err(|problem| problem.to_string())?;
        let signed = serde_json::json!([draft.action, draft.parameters]);
        Ok(find(&signed, self.signed).unwrap().clone())
    }
}

fn find<'a>(value: &'a Value, name: &str) -> Option<&'a Value> {
    match value {
        Value::Array(items) => items.iter().find_map(|item| find(item, name)),
        Value::Object(fields) if fields.contains_key(name) => fields.get(name),
        Value::Object(fields) => fields.values().find_map(|field| find(field, name)),
        _ => None,
    }
}

#[track_caller]
fn check<T: ToString>(
    place: &str,
    text: &str,
    found: Result<String, String>,
    expected: Result<T, &str>,
) {
    let is_expected = match (&found, expected) {
        (Ok(found), Ok(expected)) => found.split('T').next() == Some(&expected.to_string()),
        (Err(problem), Err(way_out)) => problem.contains(way_out),
        _ => false,
    };
    assert!(is_expected, "{place}, {text}: {found:?}");
}

#[test]
fn a_duration_means_the_same_in_every_flag_and_form() {
    use ProposalKind::{AuthorizeAgent, AuthorizeModel, EmergencyFreeze, UpdatePolicy};

    let flags = Vec::from_iter(Flag::all().into_iter().filter(Flag::is_duration));
    assert!(flags.iter().any(|flag| flag.name == "renew duration"));
    let fields = [
        FormField::new(AuthorizeModel, "duration", "duration_seconds"),
        FormField::new(AuthorizeAgent, "duration", "duration_seconds"),
        FormField::new(AuthorizeModel, "fresh_within", "fresh_within"),
        FormField::new(EmergencyFreeze, "duration", "duration_seconds"),
        FormField::new(UpdatePolicy, "rule.0.time", "voting_seconds"),
    ];
    for &(text, expected) in DURATIONS {
        for flag in &flags {
            let found = flag.seconds(text).map(|seconds| seconds.to_string());
            check(&flag.name, text, found, expected);
        }
        for field in &fields {
            let found = field.read(text).map(|seconds| seconds.to_string());
            check(field.name, text, found, expected);
        }
    }
}

#[test]
fn a_date_means_the_same_in_every_flag_and_form() {
    use ProposalKind::AuthorizeModel;

    let flags = Vec::from_iter(Flag::all().into_iter().filter(Flag::is_date));
    assert!(flags.iter().any(|flag| flag.name == "check at"));
    let fields = [
        FormField::new(AuthorizeModel, "duration", "expires_at"),
        FormField::new(AuthorizeModel, "expires_at", "expires_at"),
        FormField::new(AuthorizeModel, "not_before", "not_before"),
        FormField::new(AuthorizeModel, "review_date", "review_date"),
    ];
    for &(text, expected) in DATES {
        for flag in &flags {
            let found = flag.time(text).map(|time| time.to_string());
            check(&flag.name, text, found, expected);
        }
        for field in &fields {
            let found = field.read(text).map(|it| it.as_str().unwrap().to_owned());
            check(field.name, text, found, expected);
        }
    }
}

#[test]
fn only_a_timeout_takes_a_number_without_a_unit() {
    let mut timeouts = Vec::new();
    for flag in Flag::all() {
        let units = ["MS", "SECONDS", "MINUTES", "HOURS", "DAYS"];
        assert!(
            !flag.has_value_name(&units),
            "{}: take a DURATION",
            flag.name
        );
        if flag.is_duration()
            && let Ok(seconds) = flag.seconds("120")
        {
            assert_eq!(seconds, 120, "{}", flag.name);
            let half = flag.parse("0.5").unwrap().remove_one("value");
            assert_eq!(half, Some(Duration::from_millis(500)), "{}", flag.name);
            timeouts.push(flag.arg.get_id().to_string());
        }
    }
    timeouts.sort();
    timeouts.dedup();
    assert_eq!(timeouts, ["grace", "patience", "tolerance", "wait"]);
}

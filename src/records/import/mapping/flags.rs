//! Translates the options of a command into entries of a mapping, and lays them over a preset or a file.

use super::rules::{CallRule, Rules};
use super::values::List;
use crate::records::import::paths::list_of;
use crate::records::import::subjects::name_of;
use crate::records::{LogMember, RecordKind};
use crate::values::id::Subject;

/// The fields beside a tool's name that usually hold its arguments.
pub(in crate::records) const ARGUMENTS: [&str; 5] =
    ["arguments", "args", "input", "parameters", "params"];

impl Rules {
    pub(in crate::records) fn of_subject(kind: RecordKind, subject: Option<&Subject>) -> Self {
        let mut rules = Self::default();
        let name = subject.and_then(|subject| name_of(subject, kind));
        if kind == RecordKind::Action {
            rules.default_agent = name;
        } else {
            rules.default_model = name;
        }
        rules
    }

    pub(in crate::records) fn set_path(&mut self, kind: RecordKind, role: LogMember, path: &str) {
        let paths = List::of(path);
        match role {
            LogMember::About => self.about = paths,
            LogMember::Input => self.input = paths,
            LogMember::Model if kind == RecordKind::Action => self.agent = paths,
            LogMember::Model => self.model = paths,
            LogMember::Person => self.person = paths,
            LogMember::Request => self.request = paths,
            LogMember::Time => self.time = paths,
            LogMember::Tool => self.calls = [call_rule(path)].into(),
            LogMember::Version => self.model_version = paths,
        }
    }

    /// Returns these rules with the entries of `flags` in place of their own.
    pub(in crate::records) fn with(&self, flags: &Self) -> Self {
        let mut rules = self.clone();
        for (own, flag) in [
            (&mut rules.time, &flags.time),
            (&mut rules.model, &flags.model),
            (&mut rules.agent, &flags.agent),
            (&mut rules.model_version, &flags.model_version),
            (&mut rules.request, &flags.request),
            (&mut rules.about, &flags.about),
            (&mut rules.person, &flags.person),
            (&mut rules.input, &flags.input),
            (&mut rules.keep, &flags.keep),
        ] {
            if !flag.is_empty() {
                own.clone_from(flag);
            }
        }

        rules.default_model = flags.default_model.clone().or(rules.default_model);
        rules.default_agent = flags.default_agent.clone().or(rules.default_agent);
        rules.time_format = flags.time_format.clone().or(rules.time_format);
        rules.timezone = flags.timezone.clone().or(rules.timezone);
        rules.encoding = flags.encoding.or(rules.encoding);
        rules.erasable |= flags.erasable;
        rules.drop = rules.drop.and(&flags.drop);
        rules.filter.extend_with_literals(&flags.filter);
        rules.context.extend(flags.context.clone());
        rules.names.extend(flags.names.clone());

        if !flags.model.is_empty() {
            rules.model_aliases = List::default();
        }
        if !flags.calls.is_empty() {
            rules.calls.clone_from(&flags.calls);
        }
        if flags.agent.is_empty() {
            let lists = flags.calls.iter().flat_map(|rule| rule.at.iter());
            rules.agent =
                List::from_iter(lists.flat_map(|list| agents_around(list))).and(&self.agent);
        } else {
            // The option may only stand in for a missing parent span, so a known agent still counts.
            rules.agent_aliases = self.agent.and(&self.agent_aliases);
        }
        rules
    }
}

/// Returns the paths at which a listed call, or an item around it, may name its agent, the innermost first.
fn agents_around(list: &str) -> Vec<String> {
    let mut paths = Vec::new();
    let mut rest = list;
    while let Some(item) = list_of(rest) {
        paths.push(format!("{item}.agent"));
        rest = item.rsplit_once('*').map_or("", |(outer, _)| outer);
    }
    paths
}

/// Returns the rule for the calls whose names are at a path.
fn call_rule(path: &str) -> CallRule {
    let list = list_of(path);
    let name = path[list.map_or(0, str::len)..].trim_start_matches('.');
    let parent = name.rfind('.').map_or("", |dot| &name[..=dot]);
    let arguments = List::from_iter(ARGUMENTS.map(|field| format!("{parent}{field}")));
    // A listed call may have its arguments beside its name. A span has them in a field of its own.
    let more = List::of(if list.is_some() { "." } else { "althing.input" });
    CallRule {
        at: List::from_iter(list),
        name: List::of(if name.is_empty() { "." } else { name }),
        arguments: arguments.and(&more),
        ..CallRule::default()
    }
}

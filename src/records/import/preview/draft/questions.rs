//! The lines of a draft about what no log can show: its zone, its pattern and its refusals.

use super::MappingDraft;
use crate::records::RecordKind;
use crate::records::import::mapping::placeholders::{PATTERN, ZONE};
use crate::records::import::mapping::rules::{CallRule, name_key};
use crate::records::import::mapping::values::List;

const JSON_EXAMPLE: &str = r"'^(?<time>\S+ \S+) .*?(?<message>\{.*)$'";
const TEXT_EXAMPLE: &str = r"'^(?<time>\S+ \S+) .*model=(?<model>\S+)'";

impl MappingDraft<'_> {
    /// Returns whether most of the log's JSON follows other text, where no path reaches it.
    pub(super) fn needs_pattern(&self) -> bool {
        let rows: u64 = self.survey.presets.iter().sum();
        // A log of plain text may print its settings as JSON when it starts.
        self.survey.prefixed > self.survey.objects.max(rows / 20)
    }

    /// Sets the paths that match the example pattern, except for the entries that an option has set.
    pub(super) fn assume_groups(&mut self) {
        let in_message = |field: &str| List::of(&format!("message.{field}"));
        let kind = self.options.kind;
        let key = name_key(kind);
        let names = match kind {
            RecordKind::Action => &mut self.rules.agent,
            _ => &mut self.rules.model,
        };
        *names = in_message(key);
        self.rules.time = List::of("time");
        self.notes.insert(key, "decide: a path starts with a group; preview again for the paths of `person` and `input`");
        self.notes.insert("time", "decide: the group with the time");

        if kind == RecordKind::Action {
            let rule = CallRule {
                name: in_message("tool"),
                arguments: in_message("arguments"),
                ..CallRule::default()
            };
            self.rules.calls = [rule].into();
            self.remarks
                .push("decide: the paths under [[calls]]".to_owned());
        }
        self.rules = self.rules.with(&self.options.flags);
        self.needs_zone = self.rules.timezone.is_none();
    }

    pub(super) fn questions(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.needs_pattern() {
            lines.push(format!(
                "pattern = '{PATTERN}'  # decide: a regular expression that splits a line, such as {JSON_EXAMPLE}"
            ));
        } else if self.survey.objects == 0 {
            let example = if self.survey.prefixed > 0 {
                JSON_EXAMPLE
            } else {
                TEXT_EXAMPLE
            };
            lines.push(format!(
                "# pattern = {example}  # decide: if the lines have a time or a name, adapt this, and use its groups as paths"
            ));
        }
        if self.needs_zone {
            lines.push(format!(
                "timezone = \"{ZONE}\"  # decide: the zone of the times without an offset, such as Europe/Berlin or UTC"
            ));
        }

        if self.rules.denied.0.is_empty() {
            lines.push(r#"# denied = { status = [401, 403] }  # decide: adapt this line if the log has refused calls, which are not uses"#.to_owned());
        }
        lines
    }
}

//! The list of grants, and a tree for each subject that explains why it may or may not act.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};

use super::links::{LinkStyle, NavItem, grant_anchor};
use super::long_lists::LongList;
use super::parts;
use crate::authorizations::GrantView;
use crate::forms::ProposalForm;
use crate::model::standing::ARTIFACT;
use crate::proposals::ProposalView;
use crate::why::{GrantOrigin, WhyView};
use althing::rules::grants::CheckReason;
use althing::values::scope::{ScopeDimension, ScopeKey};
use althing::{GrantId, GrantKind, Scope, Subject, Timestamp};

/// Grants as of `at`, and where each comes from.
pub(super) fn page(at: Timestamp, grants: &[GrantView], links: LinkStyle) -> Markup {
    html! {
        p.quiet { "As of " (parts::utc(at)) ". These answers assume no context, so a grant that is limited to an environment or version shows as out of scope." }
        @if grants.is_empty() { p { "Nothing has been approved yet." } }
        @else {
            (list(grants, links))
            @if links == LinkStyle::Paths { p { a href="/grants.csv" { "All grants as a table" } } }
        }
        (LongList::Answers)
    }
}

fn status(grant: &GrantView, is_grant: impl Fn(&GrantId) -> bool) -> Markup {
    parts::named_grant_status(grant.status, grant.status_name(is_grant))
}

fn list(grants: &[GrantView], links: LinkStyle) -> Markup {
    let by_id = BTreeMap::from_iter(grants.iter().map(|grant| (grant.id, grant)));
    // A delegation ends with its parent at the latest.
    let end = |id: GrantId| {
        let lineage = std::iter::successors(by_id.get(&id), |it| by_id.get(&it.parent?));
        lineage.filter_map(|it| it.ended_at.or(it.expires_at)).min()
    };

    html! {
        div.scroll tabindex="0" role="group" aria-label="List of grants" {
            table {
                thead { tr { th scope="col" { "Grant" } th scope="col" { "Status" } th scope="col" { "Ends" } } }
                tbody {
                    @for grant in grants {
                        tr {
                            th scope="row" { a href=(links.grant(grant.id)) { (grant.sentence) } }
                            td { (status(grant, |id| by_id.contains_key(id))) }
                            td { @match end(grant.id) { Some(at) => (parts::time(at)), None => "never" } }
                        }
                    }
                }
            }
        }
    }
}

/// Like [`question`], but for the subject's own page: the subject is fixed, and the reader can choose a day.
pub(super) fn question_about(
    kind: GrantKind,
    subject: &Subject,
    scopes: &[&Scope],
    given: &[String],
    day: &str,
) -> Markup {
    let subject = html! {
        input type="hidden" name="subject" value=(subject);
        input type="hidden" name="kind" value=(kind);
    };
    let day = html! { label { "On " input type="date" name="on" value=(day); } };
    question_form(&subject, scopes, given, &day)
}

fn question_form(subject: &Markup, scopes: &[&Scope], given: &[String], more: &Markup) -> Markup {
    let action = LinkStyle::Paths.place(NavItem::Authorizations);
    let choices = choices(scopes);
    let is_choice = |pair: &&String| choices.values().any(|pairs| pairs.contains(*pair));
    let others = given.iter().filter(|pair| !is_choice(pair));
    let others = others.map(String::as_str).chain([""]);

    html! {
        form.filters.question method="get" action=(action) autocapitalize="none" autocorrect="off" aria-label="May it run?" {
            (subject)
            @for (key, pairs) in &choices {
                label { (key) " " select name="context" {
                    option value="" { "not given" }
                    @for pair in pairs {
                        option value=(pair) selected[given.contains(pair)] { (pair.split_once('=').map_or("", |it| it.1)) }
                    }
                } }
            }

            @for pair in others {
                label { "Where " input type="text" name="context" autocomplete="off" spellcheck="false"
                    pattern="[^=]+=.+" title="KEY=VALUE, such as environment=prod" placeholder="environment=prod" value=[(!pair.is_empty()).then_some(pair)]; }
            }
            (more)
            span.do { button type="submit" { "May it run?" } }
        }
    }
}

/// The context keys in these scopes, each with its values as `KEY=VALUE`. Only the first digests are offered, and no
/// layouts.
fn choices<'a>(scopes: &[&'a Scope]) -> BTreeMap<&'a ScopeKey, BTreeSet<String>> {
    const DIGESTS: usize = 20;

    let mut choices = BTreeMap::<_, BTreeSet<String>>::new();
    for scope in scopes {
        for (key, dimension) in scope.dimensions() {
            if !matches!(dimension, ScopeDimension::Values(_)) {
                continue;
            }
            let pairs = choices.entry(key).or_default();
            let values = match key.as_str() {
                ARTIFACT if pairs.len() >= DIGESTS => continue,
                ARTIFACT => scope.artifact_digests(),
                key => scope.values_of(key),
            };
            pairs.extend(values.into_iter().map(|value| format!("{key}={value}")));
        }
    }
    choices
}

/// The answer for one subject, its recorded uses, and the grants and freezes that explain the answer.
#[must_use]
pub fn tree(why: &WhyView, uses: &Markup, links: LinkStyle) -> Markup {
    let check = &why.check;
    html! {
        article.why {
            h3 { (check.kind) " " (parts::said(check.subject.as_str())) }
            p { @if check.allowed || check.reason != CheckReason::Granted { (parts::grant_status(check.reason)) } " " (check.sentence) }
            @if let Some(vote) = why.open_vote { p { a href=(links.proposal(vote)) { "The open vote on it" } } }
            (parts::proposable(&proposable(why), links))
            (uses)
            (history(why, links))
        }
    }
}

/// The freezes and grants of one subject, with the votes on each.
pub fn history(why: &WhyView, links: LinkStyle) -> Markup {
    html! {
        ul.tree {
            @for freeze in &why.freezes {
                li { p { (freeze.sentence) " " a href=(links.proposal(freeze.by)) { "The decision" } } }
            }
            @for origin in &why.grants { li id=(grant_anchor(origin.grant.id)) { (grant(origin, links)) } }
        }
    }
}

/// The proposals to offer for a subject: grant or renew, revoke, and freeze or lift the freeze.
fn proposable(why: &WhyView) -> Vec<(&'static str, ProposalForm)> {
    let (kind, subject) = (why.check.kind, &why.check.subject);
    let last = why.grants.last().map(|it| &it.grant);

    let lasts = |grant: &GrantView| grant.ended_at.is_none() && !grant.is_over(why.check.at);
    let stands = |it: &GrantOrigin| it.parents.iter().chain([&it.grant]).all(lasts);
    let is_standing = why.grants.iter().any(stands);

    let grant = match last {
        Some(last) => ("Propose to renew it", ProposalForm::renew(last)),
        None => (
            "Propose to allow it",
            ProposalForm::allow(kind, subject, &[]),
        ),
    };
    let recall = (
        "Propose to revoke it",
        ProposalForm::revoke(kind, subject, &[]),
    );
    let freeze = match why.freezes.first() {
        Some(freeze) => (
            "Propose to lift the freeze",
            ProposalForm::lift(&freeze.target),
        ),
        None => ("Propose to freeze it", ProposalForm::freeze(subject)),
    };

    let recall = is_standing.then_some(recall);
    let freeze = (is_standing || !why.freezes.is_empty()).then_some(freeze);
    let grant = why.open_vote.is_none().then_some(grant);
    [grant, recall, freeze].into_iter().flatten().collect()
}

fn grant(origin: &GrantOrigin, links: LinkStyle) -> Markup {
    let ending = origin.ended_by.as_ref();
    let is_replaced = ending.is_some_and(|decision| decision.action.grants().is_some());
    let expiry = origin.grant.earlier_expiry();
    html! {
        p { (status(&origin.grant, |_| is_replaced)) " " (origin.grant.sentence) }
        ul {
            @if let Some(given) = &origin.granted_by { li { (decision("Approved", given, links)) } }
            @if let Some(expiry) = expiry { li { p { "Expired on " (parts::utc(expiry)) "." } } }
            @if let Some(ended) = &origin.ended_by { li { (decision(if expiry.is_some() { "Later also ended" } else { "Ended" }, ended, links)) } }
            @for parent in &origin.parents {
                li { p { "Delegated by " a href=(links.grant(parent.id)) { (parent.terms.subject) } " "
                    (parts::grant_status(parent.status)) } }
            }
        }
    }
}

fn decision(what: &str, decision: &ProposalView, links: LinkStyle) -> Markup {
    let id = decision.summary.proposal_id;
    html! {
        p { (what) " by " a href=(links.proposal(id)) { "decision " (id.short()) }
            ", proposed as “" (parts::said(&decision.summary.title)) "”"
            @if let Some(ended) = &decision.ended { ", " (parts::utc(ended.at)) ". " (decision.summary.approve_weight) " of " (decision.summary.total_weight) " votes for it." } }
        ul {
            @for vote in decision.votes.iter().filter(|it| it.decision.is_some()) {
                li {
                    p { (parts::node(&vote.voter, links)) @if vote.weight != 1 { " (" (vote.weight) " votes)" } ": "
                        @if let Some(decision) = vote.side() { strong { (decision) } }
                        @if let Some(remark) = vote.remark { ", " (remark) } }
                    @if let Some(why) = vote.rationale.as_ref().filter(|it| !it.is_empty()) {
                        blockquote { (parts::prose(why)) }
                    }
                }
            }
        }
    }
}

//! The members.

use maud::{Markup, html};

use super::icons::Icon;
use super::links::{LinkStyle, NavItem, node_anchor};
use super::parts;
use crate::forms::ProposalForm;
use crate::nodes::{NodeList, NodeView};
use althing::Digest;
use althing::values::slug::Slug;

/// The page: the members, warnings about the group's weights and policy, and the former members.
#[must_use]
pub fn page(members: &NodeList, links: LinkStyle) -> Markup {
    let have_equal_votes = members.nodes.iter().all(|member| member.weight == 1);
    html! {
        p.soft { @if have_equal_votes { "Each member has one vote." } @else { "Together the members have " (members.total_weight) " votes." } }
        div.cards #members { @for node in &members.nodes { (row(node, have_equal_votes, links)) } }
        @if !members.remarks.is_empty() {
            h3.label { "Good to know" }
            ul.cards { @for remark in &members.remarks { li { (parts::said(remark)) } } }
        }
        @if !members.former.is_empty() {
            h3.label { "Former members" }
            div.cards { @for node in &members.former { (row(node, have_equal_votes, links)) } }
        }
    }
}

/// A member's row, which expands to show the details. Evidence against the member is always visible.
fn row(view: &NodeView, have_equal_votes: bool, links: LinkStyle) -> Markup {
    let roles: Vec<&str> = view.roles.iter().map(Slug::as_str).collect();
    html! {
        article.node id=(node_anchor(view.node.id)) {
            details {
                summary.row {
                    span.symbol { (Icon::Person) }
                    span {
                        span.name { (parts::said(&view.node.name)) }
                        @for role in roles { " " span.id { (role) } }
                        small { (standing(view, have_equal_votes)) }
                    }
                    (Icon::Chevron)
                }
                div { (facts(view, links)) }
            }
            @for found in &view.evidence {
                p.notice.bad { (NavItem::Evidence.title()) ": " a href=(links.evidence(found.seq)) { (parts::said(&found.sentence)) } }
            }
        }
    }
}

fn standing(view: &NodeView, have_equal_votes: bool) -> Markup {
    if let Some(left) = view.left_at {
        return html! { "Left on " (parts::day(left)) };
    }
    html! {
        @if !have_equal_votes { (view.weight) @if view.weight == 1 { " vote, " } @else { " votes, " } (view.share) " of all · " }
        @if view.participation.decisions == 0 { "No decision yet" } @else { "Voted on " (view.participation) }
        @if view.is_host { " · hosts the history" }
    }
}

fn facts(view: &NodeView, links: LinkStyle) -> Markup {
    let key = |key: &Option<Digest>| html! { @match key { Some(key) => (parts::hash(key)), None => "none" } };
    html! {
        dl.facts {
            dt { "Joined" } dd { (parts::day(view.joined_at)) }
            @if let Some(domain) = &view.domain { dt { "Domain" } dd { (domain) } }
            dt { "Id" } dd { code.hash { (view.node.id) } }
            dt { "Voting key" } dd { (key(&view.voting_key)) }
            dt { "Machine key" } dd { (key(&view.machine_key)) }
        }
        @if view.left_at.is_none() {
            (parts::proposable(&[
                ("Propose a change", ProposalForm::change_member(view.node.id)),
                ("Propose removal", ProposalForm::remove_member(view.node.id)),
            ], links))
        }
    }
}

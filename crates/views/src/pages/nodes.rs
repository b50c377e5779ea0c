//! The members.

use maud::{Markup, html};

use super::links::{LinkStyle, node_anchor};
use super::parts;
use crate::forms::ProposalForm;
use crate::nodes::{NodeList, NodeView};
use althing::values::slug::Slug;
use althing::{Digest, ProposalKind};

/// The page: the members, those who left, and what the group should know about itself.
#[must_use]
pub fn page(members: &NodeList, links: LinkStyle) -> Markup {
    let have_equal_votes = members.nodes.iter().all(|member| member.weight == 1);
    html! {
        h3.label { "Who votes" }
        p.soft { @if have_equal_votes { "Each member has one vote." } @else { "Together the members have " (members.total_weight) " votes." } }
        @if !members.remarks.is_empty() {
            ul.plain { @for remark in &members.remarks { li { (remark) } } }
        }
        @if links == LinkStyle::Paths { p.propose { a href="/propose?kind=add-node" { "Propose a member" } } }
        div.people { @for node in members.nodes.iter().chain(&members.former) { (detail(node, have_equal_votes, links)) } }
    }
}

fn detail(view: &NodeView, have_equal_votes: bool, links: LinkStyle) -> Markup {
    let roles: Vec<&str> = view.roles.iter().map(Slug::as_str).collect();
    let key = |key: &Option<Digest>| html! { @match key { Some(key) => (parts::hash(key)), None => "none" } };
    html! {
        article.node id=(node_anchor(view.node.id)) {
            h3 { (parts::said(&view.node.name)) " "
                @if view.is_host { (parts::badge("plain", "hosts the history")) }
                @if view.left_at.is_some() { (parts::badge("over", "left")) } }
            dl.facts {
                @if !have_equal_votes { dt { "Votes" } dd { (view.weight) ", " (view.share) " of all" } }
                dt { "Voted on" } dd { (view.participation) }
                @if !roles.is_empty() { dt { "Roles" } dd { (roles.join(", ")) } }
                @if let Some(domain) = &view.domain { dt { "Domain" } dd { (domain) } }
                dt { "Joined" } dd { (parts::day(view.joined_at)) }
                @if let Some(left) = view.left_at { dt { "Left" } dd { (parts::day(left)) } }
                @for found in &view.evidence {
                    dt { "Conflict" }
                    dd { a href=(links.evidence(found.seq)) { (found.sentence) } }
                }
            }
            details.more {
                summary { "Id and keys" }
                dl.facts {
                    dt { "Id" } dd { code.hash { (view.node.id) } }
                    dt { "Voting key" } dd { (key(&view.voting_key)) }
                    dt { "Machine key" } dd { (key(&view.machine_key)) }
                }
            }
            @if view.left_at.is_none() {
                @let form = |kind| ProposalForm::change(kind, view.node.id);
                (parts::proposable(&[
                    ("Propose a change", form(ProposalKind::ChangeNode)),
                    ("Propose removal", form(ProposalKind::RemoveNode)),
                ], links))
            }
        }
    }
}

//! A service on a real `Node` serves exactly the models that the group allows, whatever the group has been through.

use althing::authorization::Question;
use althing::testing::strategies::stories;
use althing::{Context, GrantKind, Subject};
use althing_hosting::{Node, testing::TestNode};
use proptest::prelude::*;

/// The code under test: the HTTP status for a request to a model.
fn serve(node: &Node, model: &Subject, context: &Context) -> u16 {
    let question = Question::new(GrantKind::Model, model, context);
    match node.authorizer().and_then(|now| now.authorize(question)) {
        Ok(answer) if answer.is_allowed() => 200,
        Ok(_) => 403,
        Err(_) => 503,
    }
}

#[test]
fn the_service_follows_the_group() {
    proptest!(ProptestConfig::with_cases(16), |(story in stories(60))| {
        let host = TestNode::of(story.group());
        let checks = story.steps().last().unwrap().checks();
        for check in checks.iter().filter(|check| check.kind == GrantKind::Model) {
            let status = serve(host.node(), &check.subject, &check.context);
            prop_assert_eq!(status == 200, check.verdict.is_allowed(), "{}", check);
        }
    });
}

//! Recoveries of released nodes.

use crate::compare::nodes::{GroupVerdict, NodeView};
use crate::compare::recover::{Recovery, Refusal, Survivor, is_hopeless};
use crate::node::Node;
use crate::store::servers::Recovers;
use crate::store::{Description, Owner, Product};

pub fn is_supported(product: Product) -> bool {
    Owner::from(product).operation.recovers == Recovers::BySteps
}

pub fn are_unsupported<'o>(nodes: impl Iterator<Item = &'o Description>) -> bool {
    are_hopeless(nodes.map(Description::product))
}

pub fn are_hopeless(products: impl Iterator<Item = Option<Product>>) -> bool {
    is_hopeless(products.map(|product| product.map(Owner::from)))
}

pub fn plan(
    (verdict, best): (&GroupVerdict, &NodeView),
    (node, description): (&Node, &Description),
    member: Option<&str>,
) -> Result<Recovery, Refusal> {
    plan_across((verdict, best), (node, description), member, (&best.path, &[]))
}

pub fn plan_across(
    (verdict, view): (&GroupVerdict, &NodeView),
    (node, description): (&Node, &Description),
    member: Option<&str>,
    (place, others): (&str, &[String]),
) -> Result<Recovery, Refusal> {
    Survivor {
        verdict,
        view,
        node: &node.into(),
        description: &description.into(),
        member,
        place,
        others,
        members: None,
        staying: &[],
    }
    .plan()
    .map(|plan| plan.recovery)
}

//! Members and their keys.

use althing::{NodeId, PublicKey, Weight};
use serde_json::{Value, json};

use crate::signatures::check_terms;
use crate::{History, LegacyError, field};

#[derive(Debug)]
pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) weight: Weight,
    pub(crate) key: PublicKey,
    /// Kept because evidence may be signed with any earlier key.
    pub(crate) former_keys: Vec<PublicKey>,
    pub(crate) status: &'static str,
}

impl Member {
    pub(crate) fn is_active(&self) -> bool {
        self.status == "active"
    }
}

impl History {
    /// Everyone who is or was a member, as `node list` printed them.
    #[must_use]
    pub fn nodes(&self) -> Value {
        let nodes = self.members.iter().map(|(id, member)| {
            json!({
                "did": id,
                "name": member.name,
                "weight": member.weight,
                "status": member.status,
                "algorithm": member.key.algorithm(),
            })
        });
        let active = self.members.values().filter(|member| member.is_active());
        json!({
            "schema": "althing.nodes/1",
            "nodes": nodes.collect::<Vec<_>>(),
            "total_weight": active.map(|member| member.weight.get()).fold(0, u64::saturating_add),
        })
    }

    /// The member in an event's `node` field.
    pub(crate) fn member(&mut self, data: &Value) -> Result<&mut Member, LegacyError> {
        let member = self.members.get_mut(&field::<NodeId>(data, "node")?);
        member.ok_or_else(|| LegacyError::malformed("unknown member"))
    }

    pub(crate) fn add_member(&mut self, data: &Value) -> Result<(), LegacyError> {
        let (id, key): (NodeId, PublicKey) = (field(data, "node")?, field(data, "key")?);
        let mut terms = data.clone();
        if data["admitted_by"].get("founding").is_some() {
            terms["did"] = json!(id);
            check_terms(
                &terms,
                &self.founding["founders"][self.members.len()],
                &["did", "name", "weight"],
            )?;
        } else {
            terms["proposal_id"] = data["admitted_by"]["proposal"].clone();
            self.execute(&terms, &["node", "key", "name", "weight"])?;
        }

        if id != NodeId::of_first_key(&key) {
            return Err(LegacyError::malformed(
                "the member's id does not match its key",
            ));
        }

        let member = Member {
            name: field(data, "name")?,
            weight: field(data, "weight")?,
            key,
            former_keys: Vec::new(),
            status: "active",
        };
        self.members.insert(id, member);
        Ok(())
    }

    pub(crate) fn change_key(&mut self, data: &Value) -> Result<(), LegacyError> {
        let member = self.member(data)?;
        let former = std::mem::replace(&mut member.key, field(data, "key")?);
        member.former_keys.push(former);
        Ok(())
    }
}

// Uses the types that are generated from the server's description: client.js URL TOKEN.
import assert from "node:assert/strict";
import createClient from "openapi-fetch";
import type { paths } from "./schema.js";

const [baseUrl, token] = process.argv.slice(2);
const client = createClient<paths>({ baseUrl, headers: { authorization: `Bearer ${token}` } });
const query = { subject: "urn:model:triage", kind: "model" };
const check = await client.GET("/v1/check", { params: { query } });
assert.equal(check.data?.allowed, true);
const status = await client.GET("/v1/status");
const lag: number | undefined = status.data?.health.lag_entries;
assert.deepEqual([status.data?.health.role, lag], ["host", 0]);
const open = await client.GET("/v1/proposals", { params: { query: { status: "open" } } });
const [proposal] = open.data?.proposals ?? [];
const vote = (id: string) =>
  client.POST("/v1/proposals/{id}/votes", { params: { path: { id } }, body: { decision: "abstain", rationale: "Said in TypeScript." } });
const voted = await vote(String(proposal?.proposal_id));
assert.equal(voted.data?.recorded.length, 1);
const action = voted.data?.proposals[0]?.action;
assert.equal(action?.kind === "authorize-model" && action.subject, "urn:model:other");
assert.equal((await vote("unknown")).error?.code, "proposal.unknown");

// Calls the tool `pay` with the official TypeScript client and its tasks package, and prints each outcome as JSON.
import process from "node:process";
import { json } from "node:stream/consumers";

import { Client } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";
import { createTaskSessionFromClient, resultFromTaskOutcome } from "@modelcontextprotocol/ext-tasks/client";

const [command, ...args] = process.argv.slice(2);
const clientInfo = { name: "test", version: "1" };
const clientCapabilities = { extensions: { "io.modelcontextprotocol/tasks": {} } };
const client = new Client(clientInfo, { capabilities: clientCapabilities, versionNegotiation: { mode: "auto" } });
const transport = new StdioClientTransport({ command, args, env: process.env });
await client.connect(transport);
client.onerror = (error) => {
  process.stderr.write(`${error}\n`);
  process.exit(1);
};

// The tasks package leaves it to its host to match responses to requests.
const waiting = new Map();
const receive = transport.onmessage;
transport.onmessage = (message) => (waiting.get(message.id) ?? receive)(message);
const rawDispatch = (request) =>
  new Promise((resolve) => {
    const id = `task-request-${waiting.size}`;
    waiting.set(id, ({ result, error }) => resolve(error ? { kind: "error", error } : { kind: "result", result }));
    transport.send({ ...request, jsonrpc: "2.0", id });
  });
const v2RequestFraming = { protocolVersion: "2026-07-28", clientInfo, clientCapabilities };
const session = createTaskSessionFromClient(client, { endpointId: "payments", rawDispatch, v2RequestFraming });

for (const call of await json(process.stdin)) {
  let text;
  try {
    const { outcome } = await (await session.callTool("pay", call)).settle();
    text = resultFromTaskOutcome(outcome).content[0].text;
  } catch (error) {
    text = error.message;
  }
  process.stdout.write(`${JSON.stringify(text)}\n`);
}
await session.close();
await client.close();

// Makes the calls on standard input with the official TypeScript client, and prints each outcome as JSON.
import process from "node:process";
import { json } from "node:stream/consumers";

import { Client } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";

const [revision, command, ...args] = process.argv.slice(2);
const mode = revision === "2025-11-25" ? "legacy" : { pin: revision };
const options = { capabilities: { elicitation: { form: {} } }, versionNegotiation: { mode } };
const client = new Client({ name: "test", version: "1" }, options);
let content;
client.setRequestHandler("elicitation/create", () => ({ action: "accept", content }));
await client.connect(new StdioClientTransport({ command, args, env: process.env }));

for (const call of await json(process.stdin)) {
  content = call.answer;
  const text = await client.callTool({ name: call.tool, arguments: call.arguments }).then(
    (result) => result.content[0].text,
    (error) => error.message,
  );
  process.stdout.write(`${JSON.stringify(text)}\n`);
}
await client.close();

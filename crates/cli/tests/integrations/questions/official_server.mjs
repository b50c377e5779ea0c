// A server on the official TypeScript SDK whose tool asks before it pays. It appends each payment to a file.
import { appendFileSync } from "node:fs";
import process from "node:process";

import { acceptedContent, fromJsonSchema, inputRequired, McpServer } from "@modelcontextprotocol/server";
import { serveStdio } from "@modelcontextprotocol/server/stdio";

const fields = { type: "object", properties: { amount: { type: "integer" }, env: { type: "string" } } };

function pay(_, context) {
  const answer = acceptedContent(context.mcpReq.inputResponses, "payment");
  if (!answer) {
    const payment = inputRequired.elicit({ message: "Confirm or change the payment", requestedSchema: fields });
    return inputRequired({ inputRequests: { payment } });
  }
  appendFileSync(process.argv[2], `${answer.amount ?? 500} ${answer.env ?? "prod"}\n`);
  return { content: [{ type: "text", text: "receipt" }] };
}

serveStdio(() => {
  const server = new McpServer({ name: "payments", version: "1" });
  server.registerTool("pay", { inputSchema: fromJsonSchema(fields) }, pay);
  return server;
});

// An OpenID provider for the company login test: identity_provider.mjs PORT REDIRECT_URI.
// Any password works, and the account "chair" is in the group "ai-board".
import process from "node:process";
import Provider from "oidc-provider";

const [port, redirect] = process.argv.slice(2);
const provider = new Provider(`http://127.0.0.1:${port}`, {
  clients: [{ client_id: "althing", client_secret: "test-secret", redirect_uris: [redirect] }],
  claims: { email: ["email", "email_verified"], profile: ["groups"] },
  conformIdTokenClaims: false,
  findAccount: (_, id) => ({
    accountId: id,
    claims: () => ({ sub: id, email: `${id}@clinic.example`, email_verified: true, groups: id === "chair" ? ["staff", "ai-board"] : ["staff"] }),
  }),
});
provider.use(async (context, next) => {
  await next();
  // Its login page would load a web font.
  if (typeof context.body === "string") context.body = context.body.replace(/@import url\([^)]*\);/g, "");
});
provider.listen(Number(port), "127.0.0.1");

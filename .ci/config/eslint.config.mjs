import js from "@eslint/js";
import globals from "globals";

export default [
  js.configs.recommended,
  { languageOptions: { globals: globals.browser }, rules: { eqeqeq: "error", "no-var": "error" } },
  // These are concatenated into one classic script.
  { files: ["crates/views/src/pages/assets/*.js"], languageOptions: { sourceType: "script" } },
  { files: ["**/tests/**", "examples/**"], languageOptions: { globals: globals.node } },
];

import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import ts from "typescript-eslint";

export default defineConfig(js.configs.recommended, ts.configs.recommendedTypeChecked, {
  languageOptions: { parserOptions: { projectService: true } },
  rules: {
    "max-len": ["error", 100],
    eqeqeq: ["error", "smart"],
    // The tests of applications replace these, so they have to come from timers.ts.
    "no-restricted-globals": ["error", "setTimeout", "clearTimeout", "setInterval", "clearInterval",
      "setImmediate", "clearImmediate", "queueMicrotask", "performance"],
    "no-restricted-syntax": ["error", "CallExpression[callee.object.name=Date][callee.property.name=now]"],
  },
});

import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import ts from "typescript-eslint";

export default defineConfig(
  { ignores: ["generated"] },
  js.configs.recommended,
  ts.configs.recommended,
  { rules: { "max-len": ["error", 100], eqeqeq: ["error", "smart"] } },
  {
    // State in a module or in the browser's storage would outlive the sign-in that it belongs to.
    files: ["src/**/*.{ts,tsx}"],
    ignores: ["src/lib/session.ts", "src/lib/location.ts"],
    rules: {
      "no-restricted-globals": ["error", "localStorage", "sessionStorage", "indexedDB", "caches"],
      "no-restricted-syntax": ["error", ...[
        "VariableDeclaration[kind!='const']",
        "VariableDeclaration > * > NewExpression[callee.name=/^(Store|(Weak)?(Map|Set))$/]",
      ].map((selector) => ({
        selector: `:matches(Program, ExportNamedDeclaration) > ${selector}`,
        message: "Keep state in the Session or in a component.",
      }))],
    },
  },
);

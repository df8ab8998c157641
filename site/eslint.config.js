import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import ts from "typescript-eslint";

export default defineConfig(
  { ignores: ["generated"] },
  js.configs.recommended,
  ts.configs.recommended,
  { rules: { "max-len": ["error", 100], eqeqeq: ["error", "smart"] } },
);

import js from "@eslint/js";
import ts from "typescript-eslint";

export default ts.config(
  { ignores: ["generated"] },
  js.configs.recommended,
  ts.configs.recommended,
  { rules: { "max-len": ["error", 100], eqeqeq: ["error", "smart"] } },
);

// The parameters and bodies of the HTTP API, from the server's OpenAPI document.

import { symbolAnchor } from "../markdown";
import type { Source } from "../page";
import { escaped } from "./library";

interface Schema {
  $ref?: string;
  type?: string;
  format?: string;
  description?: string;
  nullable?: boolean;
  enum?: string[];
  items?: Schema;
  anyOf?: Schema[];
  oneOf?: Schema[];
  properties?: Record<string, Schema>;
  additionalProperties?: Schema | boolean;
  required?: string[];
}

interface Body {
  $ref?: string;
  content?: Record<string, { schema?: Schema }>;
}

interface Parameter {
  name: string;
  in: string;
  description?: string;
  schema: Schema;
}

interface Operation {
  summary: string;
  parameters?: Parameter[];
  requestBody?: Body;
  responses: Record<string, Body>;
}

export interface OpenApi {
  paths: Record<string, Record<string, Operation>>;
  components: {
    schemas: Record<string, Schema>;
    headers: Record<string, { description?: string }>;
  };
}

const ROUTES = "api/http-routes.md";
const BODIES = "api/http-bodies.md";

const alternativesOf = (schema: Schema): Schema[] => schema.anyOf ?? schema.oneOf ?? [];

function reference(ref: string): string {
  const name = ref.replace(/.*\//, "");
  return `[${name}](site:${BODIES}#${symbolAnchor(name)})`;
}

function typeOf(schema: Schema): string {
  const { $ref, items, type = "any", format, nullable, additionalProperties: values } = schema;
  if ($ref) return reference($ref);
  if (nullable) return `${typeOf({ ...schema, nullable: false })} or null`;
  if (items) return `list of ${typeOf(items)}`;
  if (typeof values === "object") return `map of ${typeOf(values)}`;
  if (schema.enum) return schema.enum.map((word) => `\`${word}\``).join(", ");
  if (alternativesOf(schema).length > 0) return alternativesOf(schema).map(typeOf).join(" or ");
  if (format === "binary") return "bytes";
  return format === "byte" ? "base64" : format ? `${type} (${format})` : type;
}

function table(columns: string[], rows: string[][]): string {
  const lines = [columns, columns.map(() => "---"), ...rows];
  return rows.length > 0 ? lines.map((cells) => `| ${cells.join(" | ")} |`).join("\n") : "";
}

/** The fields of an object, followed by those of the unnamed objects inside it. */
function fieldsOf(schema: Schema, prefix = ""): string[][] {
  if (schema.items) return fieldsOf(schema.items, prefix.replace(/\.$/, "[]."));
  return [
    ...alternativesOf(schema).flatMap((each) => fieldsOf(each, prefix)),
    ...Object.entries(schema.properties ?? {}).flatMap(([name, each]) => [
      [
        `\`${prefix}${name}\``,
        typeOf(each) + (schema.required?.includes(name) ? "" : ", optional"),
        escaped(each.description ?? each.items?.description ?? ""),
      ],
      ...fieldsOf(each, `${prefix}${name}.`),
    ]),
  ];
}

function contentOf({ $ref, content = {} }: Body): string {
  if ($ref) return reference($ref);
  const forms = Object.entries(content)
    .map(([type, { schema = {} }]) => `${typeOf(schema)} as \`${type}\``);
  return forms.join(", or ") || "no body";
}

function route(method: string, path: string, operation: Operation): string[] {
  const { summary, parameters = [], requestBody, responses } = operation;
  const rows = parameters.map(({ name, in: place, schema, description = "" }) =>
    [`\`${name}\``, place, typeOf(schema), escaped(description)]);
  return [
    `## ${method.toUpperCase()} ${escaped(path)}`,
    `${escaped(summary)}.`,
    table(["parameter", "in", "type", "meaning"], rows),
    requestBody ? `The request has ${contentOf(requestBody)}.` : "",
    table(["status", "response"], Object.entries(responses).map(([status, body]) =>
      [status === "default" ? "other" : status, contentOf(body)])),
  ];
}

function body([name, schema]: [string, Schema]): string[] {
  return [
    `## ${name}`,
    escaped(schema.description ?? ""),
    schema.type === "object" ? "" : `Its type is ${typeOf(schema)}.`,
    table(["field", "type", "meaning"], fieldsOf(schema)),
  ];
}

/** Without a document, the pages say how to get their contents. */
export function openApiPages(document: OpenApi | undefined): Source[] {
  const page = (path: string, title: string, parts: string[]): Source => ({
    path,
    symbols: new Map(),
    markdown: [
      `# ${title}`,
      document
        ? "This page shows the OpenAPI document that `multiraft -openapi` prints. " +
          "[The HTTP interface](site:docs/reference/http.md) explains how the routes behave."
        : "This copy of the site was built without a server. Build the server, and run " +
          "`scripts/site` again.",
      ...parts,
    ].filter(Boolean).join("\n\n"),
  });
  const routes = Object.entries(document?.paths ?? {}).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, operation]) => route(method, path, operation)));
  const headers = Object.entries(document?.components.headers ?? {})
    .map(([name, { description = "" }]) => [`\`${name}\``, escaped(description)]);
  const schemas = Object.entries(document?.components.schemas ?? {})
    .sort(([a], [b]) => (a < b ? -1 : 1));
  return [
    page(ROUTES, "HTTP parameters",
      [...routes, "## Response headers", table(["header", "meaning"], headers)]),
    page(BODIES, "HTTP bodies", schemas.flatMap(body)),
  ];
}

// The reference of the Python library: the classes in `__all__`, with their docstrings.

import { join } from "node:path";
import { Refusal, type Source } from "../page";
import { type Declaration, libraryPages, withOverloads } from "./library";
import { childrenOf, field, headOf, nameOf, type Node, parseFiles } from "./syntax";

/** A user never calls these, but needs to know that `with` and `for` work. */
const PROTOCOLS = new Map([
  ["__enter__", "with"], ["__aenter__", "async with"], ["__iter__", "for"],
  ["__aiter__", "async for"], ["__await__", "await"],
]);

const undecorated = (node: Node): Node => field(node, "definition") ?? node;

function docstringOf(body: Node | undefined): string {
  const text = childrenOf(body).find(({ type }) => type !== "comment");
  if (!text?.text.startsWith('"""')) return "";
  return headOf(text).slice(3, -3).trim();
}

function assignments(body: Node | undefined): Node[] {
  return childrenOf(body).flatMap(childrenOf).filter(({ type }) => type === "assignment");
}

function method(owner: string, node: Node): Declaration[] {
  const definition = undecorated(node);
  const name = nameOf(definition);
  if (definition.type !== "function_definition") return [];
  const body = field(definition, "body");
  if (name === "__init__") {
    // An attribute that the constructor sets is as public as a field.
    return assignments(body).flatMap((assignment) => {
      const [, attribute] = /^self\.([a-z]\w*)$/.exec(field(assignment, "left")?.text ?? "") ?? [];
      const signature = assignment.text.replace("self.", "").replace(/^(\w+) = \1$/, "$1");
      return attribute ? [{ name: `${owner}.${attribute}`, signature, comment: "" }] : [];
    });
  }
  if (name.startsWith("_")) return [];
  const signature = headOf(node, body).replace(/:$/, "");
  return [{ name: `${owner}.${name}`, signature, comment: docstringOf(body) }];
}

function membersOf(owner: string, body: Node | undefined): Declaration[] {
  const fields = assignments(body).filter(({ text }) => !text.startsWith("_")).map((node) => ({
    name: `${owner}.${field(node, "left")?.text}`,
    signature: headOf(node).replace(/field\(default=(\w+).*\)$/, "$1"),
    comment: "",
  }));
  return [...fields, ...childrenOf(body).flatMap((node) => method(owner, node))];
}

export async function pythonPages(root: string): Promise<Source[]> {
  const files = await parseFiles("python", join(root, "clients/python/src/multiraft"), /\.py$/);
  const init = files.find(({ name }) => name === "__init__.py")?.tree;
  const all = assignments(init).find(({ text }) => text.startsWith("__all__"));
  const exported = childrenOf(field(all, "right")).map(({ text }) => text.slice(1, -1));

  const find = (name: string, module?: string): Node | undefined =>
    files.filter((file) => !module || file.name === `${module}.py`)
      .flatMap(({ tree }) => childrenOf(tree)).map(undecorated)
      .find((node) => node.type === "class_definition" && nameOf(node) === name);

  const declarations = exported.map((name): Declaration => {
    const from = childrenOf(init).find(({ type, text }) =>
      type === "import_from_statement" && new RegExp(`\\b${name}\\b`).test(text));
    const node = find(name, field(from, "module_name")?.text.slice(1));
    if (!node) throw new Refusal(`the Python library exports ${name}, which is not a class; ` +
      "extend site/src/api/python.ts");
    const body = field(node, "body");
    const bases = childrenOf(field(node, "superclasses")).map(({ text }) => text);
    const hidden = bases.filter((base) => !exported.includes(base))
      .flatMap((base) => find(base) ?? []);
    const shown = bases.filter((base) => !hidden.some((each) => nameOf(each) === base));
    const methods = childrenOf(body).map(undecorated);
    const uses = methods.flatMap((each) => PROTOCOLS.get(nameOf(each)) ?? []);
    // Other classes get internal objects in their constructors, so only the library creates them.
    const constructor = name.endsWith("Client") &&
      methods.find((each) => nameOf(each) === "__init__");
    return {
      name,
      bases,
      signature: `class ${name}${shown.length > 0 ? `(${shown.join(", ")})` : ""}` +
        (constructor ? `\n\n${headOf(constructor, field(constructor, "body")).slice(0, -1)}` : ""),
      comment: docstringOf(body) +
        (uses.length > 0 ? `\n\nIt works with \`${uses.join("` and `")}\`.` : ""),
      members: withOverloads(
        [node, ...hidden].flatMap((each) => membersOf(name, field(each, "body")))),
    };
  });

  const isAsync = ({ name }: Declaration): boolean => name.startsWith("Async");
  const data = files.flatMap(({ tree }) => assignments(tree))
    .filter((node) => ["Data", "FilePath"].includes(field(node, "left")?.text ?? ""))
    .map((node) => ({ name: field(node, "left")?.text ?? "", signature: node.text, comment: "" }));
  return libraryPages("python", [{
    path: "api/python.md",
    title: "Python API",
    comment: docstringOf(init),
    introduction: "The [guide](site:docs/use/python.md) has examples, and the classes for " +
      "asyncio have [their own page](site:api/python-asyncio.md).",
    declarations: [...declarations.filter((each) => !isAsync(each)), ...data],
  }, {
    path: "api/python-asyncio.md",
    title: "Python API for asyncio",
    introduction: "These classes use the items, operations and errors of the " +
      "[Python API](site:api/python.md).",
    declarations: declarations.filter(isAsync),
  }]);
}

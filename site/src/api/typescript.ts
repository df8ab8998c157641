// The reference of the TypeScript library: what index.ts exports, with its doc comments.

import { join } from "node:path";
import { Refusal, type Source } from "../page";
import { type Declaration, libraryPages, withOverloads } from "./library";
import { childrenOf, commentOf, field, headOf, nameOf, type Node, parseFiles } from "./syntax";

const DOC_COMMENT = /^\/\*\*/;

const isHidden = (node: Node): boolean =>
  /^(private|protected)\b/.test(node.text) || nameOf(node).startsWith("#") ||
  commentOf(node).includes("@internal");

function basesOf(node: Node): string[] {
  const head = headOf(node, field(node, "body")).replace(/^[\w ]+<.*?> /, " ");
  const [, list = ""] = / extends (.*?)(?: implements .*)?$/s.exec(head) ?? [];
  return node.type === "type_alias_declaration" ? [] : list.match(/\w+/g) ?? [];
}

function membersOf(owner: string, type: Node, hasConstructor: boolean): Declaration[] {
  const nodes = childrenOf(field(type, "body")).filter(nameOf);
  const member = (node: Node, name = nameOf(node)): Declaration => ({
    name: name.startsWith("[") ? owner + name : `${owner}.${name}`,
    signature: headOf(node, field(node, "body")),
    comment: commentOf(node, DOC_COMMENT),
  });
  return nodes.flatMap((node) => {
    if (nameOf(node) === "constructor") {
      const properties = childrenOf(field(node, "parameters"))
        .filter(({ text }) => /^(readonly|public) /.test(text))
        .map((parameter) => member(parameter, field(parameter, "pattern")?.text));
      return hasConstructor && !isHidden(node) ? [member(node), ...properties] : properties;
    }
    // Callers see the signatures of an overloaded method, but not that of its implementation.
    const isImplementation = node.type === "method_definition" &&
      nodes.some((other) => other.type === "method_signature" && nameOf(other) === nameOf(node));
    return isHidden(node) || isImplementation ? [] : [member(node)];
  });
}

export async function typescriptPages(root: string): Promise<Source[]> {
  const files = await parseFiles("typescript", join(root, "clients/typescript/src"), /\.ts$/);
  const find = (name: string, module?: string): Node | undefined =>
    files.filter((file) => !module || `"./${file.name}"` === module.replace(/"$/, '.ts"'))
      .flatMap(({ tree }) => childrenOf(tree)).map((node) => field(node, "declaration"))
      .find((node) => nameOf(node) === name);

  const exports = childrenOf(files.find(({ name }) => name === "index.ts")?.tree)
    .flatMap((statement) => statement.descendantsOfType("export_specifier")
      .flatMap((node) => node && !field(node, "alias") ? [{ name: nameOf(node), statement }] : []));

  const declarations = exports.map(({ name, statement }): Declaration => {
    const node = find(name, field(statement, "source")?.text);
    if (!node?.parent) {
      throw new Refusal(`the TypeScript library exports ${name}, which is no class, interface, ` +
        "type or function; extend site/src/api/typescript.ts");
    }
    const bases = basesOf(node);
    const hidden = bases.filter((base) => !exports.some((each) => each.name === base))
      .flatMap((base) => find(base) ?? []);
    const isValue = !statement.text.startsWith("export type");
    const own = membersOf(name, node, isValue);
    const inherited = hidden.flatMap((base) => membersOf(name, base, false))
      .filter((member) => !own.some((each) => each.name === member.name));
    return {
      name,
      bases,
      signature: headOf(node, field(node, "body")).replace(/^( *)\|/gm, "  |"),
      comment: commentOf(node.parent, DOC_COMMENT),
      members: withOverloads([...own, ...inherited]),
    };
  });

  const rank = ({ name }: Declaration): number =>
    ["Keyspace", "ClientOptions", "Client"].indexOf(name);
  return libraryPages("ts", [{
    path: "api/typescript.md",
    title: "TypeScript API",
    introduction: "These are the exports of the package `multiraft`. The " +
      "[guide](site:docs/use/typescript.md) has examples.",
    declarations: declarations.sort((a, b) => rank(b) - rank(a) || (a.name < b.name ? -1 : 1)),
  }]);
}

// The reference of the Go library: its exported names, grouped by type as `go doc` does.

import { join } from "node:path";
import type { Source } from "../page";
import { type Declaration, libraryPages } from "./library";
import { childrenOf, commentOf, field, headOf, nameOf, type Node, parseFiles } from "./syntax";

const isExported = (name: string): boolean => /^[A-Z]/.test(name);

/** The first type that a receiver or a result names. */
const typeIn = (node: Node | undefined): string =>
  node?.descendantsOfType("type_identifier")[0]?.text ?? "";

function declarationOf(node: Node, owner?: string): Declaration {
  const names = node.childrenForFieldName("name").map((name) => name?.text).join(", ");
  return {
    name: owner ? `${owner}.${names}` : names,
    signature: headOf(node, field(node, "body")).replace(/ {2,}/g, " "),
    comment: commentOf(node),
  };
}

/** The constants or variables of one declaration, which may be a group in parentheses. */
function valuesOf(node: Node): { type: string; declaration: Declaration }[] {
  const specs = node.descendantsOfType(["const_spec", "var_spec"])
    .flatMap((spec) => spec && isExported(nameOf(spec)) ? [spec] : []);
  const isGroup = /^\w+ \(/.test(node.text);
  return specs.map((spec, i) => {
    const declaration = declarationOf(spec);
    declaration.signature = `${node.firstChild?.text} ${declaration.signature}`;
    if (!isGroup) declaration.comment = commentOf(node);
    else if (i === 0) declaration.preface = commentOf(node);
    return { type: field(spec, "type")?.text ?? "", declaration };
  });
}

export async function goPages(root: string): Promise<Source[]> {
  const files = await parseFiles("go", join(root, "clients/go"), /(?<!_test)\.go$/);
  const nodes = files.flatMap(({ tree }) => childrenOf(tree));
  const ofType = (...types: string[]): Node[] => nodes.filter(({ type }) => types.includes(type));
  const specs = new Map(ofType("type_declaration").flatMap(childrenOf)
    .map((spec) => [nameOf(spec), spec]));

  const partsOf = (name: string): Node[] => {
    const type = field(specs.get(name), "type");
    if (type?.type === "interface_type") return childrenOf(type);
    return type?.type === "struct_type" ? childrenOf(type).flatMap(childrenOf) : [];
  };
  const embeddedIn = (name: string): string[] =>
    partsOf(name).filter((part) => part.type !== "comment" && !nameOf(part)).map(typeIn);
  const membersOf = (name: string, owner: string): Declaration[] => {
    const methods = ofType("method_declaration")
      .filter((node) => typeIn(field(node, "receiver")) === name);
    const own = [...partsOf(name), ...methods].filter((node) => isExported(nameOf(node)))
      .map((node) => declarationOf(node, owner))
      .map((each) => ({ ...each, signature: each.signature.replace(`${name})`, `${owner})`) }));
    // An embedded type that is not exported still lends its exported methods and fields.
    const promoted = embeddedIn(name).filter((each) => !isExported(each))
      .flatMap((each) => membersOf(each, owner));
    return [...own, ...promoted.filter((each) => !own.some((other) => other.name === each.name))];
  };

  const others = [
    ...ofType("const_declaration", "var_declaration").flatMap(valuesOf),
    ...ofType("function_declaration").filter((node) => isExported(nameOf(node)))
      .map((node) => ({ type: typeIn(field(node, "result")), declaration: declarationOf(node) })),
  ];
  const types = [...specs].filter(([name]) => isExported(name)).map(([name, spec]): Declaration => {
    const [text = ""] = spec.text.split(/ ?\{/);
    return {
      name,
      signature: `type ${text}`,
      comment: commentOf(spec) || commentOf(spec.parent as Node),
      bases: embeddedIn(name),
      members: [
        ...others.filter(({ type }) => type === name).map(({ declaration }) => declaration),
        ...membersOf(name, name),
      ],
    };
  });

  const rank = ({ name }: Declaration): number => ["Keyspace", "Option", "Client"].indexOf(name);
  return libraryPages("go", [{
    path: "api/go.md",
    title: "Go API",
    comment: ofType("package_clause").map((node) => commentOf(node))
      .find((text) => text.startsWith("Package ")),
    introduction: "The [guide](site:docs/use/go.md) has examples.",
    declarations: [
      ...types.sort((a, b) => rank(b) - rank(a) || (a.name < b.name ? -1 : 1)),
      ...others.filter(({ type }) => !types.some(({ name }) => name === type))
        .map(({ declaration }) => declaration),
    ],
  }]);
}

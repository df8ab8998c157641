// The reference of the C++ library: one page for each header in include/multiraft.

import { join } from "node:path";
import type { Source } from "../page";
import { type Declaration, type LibraryPage, libraryPages, withOverloads } from "./library";
import {
  childrenOf, commentOf, field, headOf, nameOf, type Node, parseFiles, withoutMarkers,
} from "./syntax";

const DOC_COMMENT = /^\/\/\//;
const TYPES = ["class_specifier", "struct_specifier", "enum_specifier"];
const PRIVATE_NAMESPACES = /\b(internal|library|std)$/;

/** The name in a declarator, below its pointers, references and parameters. */
function declaredName(node: Node): string {
  if (node.type === "operator_cast") return `operator ${field(node, "type")?.text}`;
  if (!node.type.endsWith("declarator")) return node.text;
  return declaredName(field(node, "declarator") ?? childrenOf(node)[0] as Node);
}

function declarationOf(node: Node, scope: string): Declaration | undefined {
  // A template and a friend wrap their declaration, and a nested type is the type of a field.
  let inner = node;
  while (["template_declaration", "friend_declaration"].includes(inner.type)) {
    inner = childrenOf(inner).at(-1) as Node;
  }
  if (field(field(inner, "type"), "body")) inner = field(inner, "type") as Node;

  const comment = commentOf(node, DOC_COMMENT);
  const body = field(inner, "body");
  if (TYPES.includes(inner.type)) {
    if (!body || nameOf(inner).startsWith("std::")) return undefined;
    const name = scope + nameOf(inner);
    return {
      name,
      comment,
      signature: headOf(node, body),
      members: declarationsIn(body, `${name}::`, inner.type !== "class_specifier"),
      bases: childrenOf(childrenOf(inner).find(({ type }) => type === "base_class_clause"))
        .map((base) => nameOf(base) || base.text),
    };
  }
  const name = nameOf(inner) || inner.childrenForFieldName("declarator")
    .map((declarator) => declaredName(declarator as Node)).join(", ");
  if (!name) return undefined;
  const end = childrenOf(inner).find(({ type }) => type === "field_initializer_list") ?? body ??
    (inner.type.startsWith("preproc") ? field(inner, "value") : undefined);
  return { name: scope + name, comment, signature: headOf(node, end).replace(/\s*[;\\]$/, "") };
}

/** The lines of plain comments that begin with `nodes[start]`. */
function plainComment(nodes: Node[], start: number): string {
  const lines: string[] = [];
  for (let i = start; /^\/\/(?!\/)/.test(nodes[i]?.text ?? ""); i++) {
    lines.push(withoutMarkers(nodes[i]?.text ?? ""));
  }
  return lines.join("\n");
}

function declarationsIn(body: Node | undefined, scope: string, isPublic: boolean): Declaration[] {
  const found: Declaration[] = [];
  let preface: string | undefined;
  childrenOf(body).forEach((node, i, nodes) => {
    if (node.type === "access_specifier") {
      isPublic = node.text === "public";
    } else if (node.type === "namespace_definition") {
      if (PRIVATE_NAMESPACES.test(nameOf(node))) return;
      const inner = `${scope}${nameOf(node)}::`.replace(/^multiraft::/, "");
      found.push(...declarationsIn(field(node, "body"), inner, true));
    } else if (isPublic && node.text.startsWith("// -- ")) {
      preface = plainComment(nodes, i).slice(3);
    } else if (isPublic && !/^(friend class|using \S+;)/.test(node.text)) {
      const declaration = declarationOf(node, scope);
      if (!declaration) return;
      found.push({ ...declaration, preface });
      preface = undefined;
    }
  });
  return withOverloads(found);
}

export async function cppPages(root: string): Promise<Source[]> {
  const files = await parseFiles("cpp", join(root, "include/multiraft"), /\.h$/);
  const headers = files.map(({ name, tree }): LibraryPage => ({
    path: `api/cpp/${name}.md`,
    title: `C++: multiraft/${name}`,
    // The first line is `#pragma once`.
    comment: plainComment(childrenOf(tree), 1),
    introduction: "",
    declarations: declarationsIn(tree, "", true),
  }));
  const rows = headers.map(({ path, title, declarations }) => {
    const types = declarations.filter(({ members }) => members).map(({ name }) => name);
    return `| [${title.split("/")[1]}](site:${path}) | ${types.join(", ")} |`;
  });
  return libraryPages("cpp", [{
    path: "api/cpp.md",
    title: "C++ API",
    introduction: [
      "All names are in the namespace `multiraft`. The [guide](site:docs/use/library.md) has " +
        "examples.",
      "", "| header | types |", "|---|---|", ...rows,
    ].join("\n"),
    declarations: [],
  }, ...headers]);
}

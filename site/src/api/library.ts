// Turns the declarations of a library in any language into pages of Markdown.

import { symbolAnchor } from "../markdown";
import type { Source } from "../page";

export interface Declaration {
  /** With the name of its class, as in Keyspace.put. */
  name: string;
  signature: string;
  comment: string;
  /** A comment that introduces this declaration and the following ones. */
  preface?: string;
  members?: Declaration[];
  /** The types whose members this one has as well. */
  bases?: string[];
}

export interface LibraryPage {
  path: string;
  title: string;
  /** Markdown. */
  introduction: string;
  /** The comment of the package or the header. */
  comment?: string;
  declarations: Declaration[];
}

type Symbols = ReadonlyMap<string, string>;

export const escaped = (text: string): string => text.replace(/[\\`*_<[\]|~]/g, "\\$&");

export const shortName = (name: string): string => name.replace(/^\w+(\.|::)(?!.*::)/, "");

/** Comments are nearly Markdown. Their examples are indented, and Go names symbols in brackets. */
function prose(comment: string, language: string, symbols: Symbols): string {
  const linked = (text: string): string =>
    text.replace(/`[^`]*`|\[([A-Za-z][\w.]*)\]|\bdocs\/[\w/-]+\.md|</g, (found, name?: string) => {
      if (found.startsWith("docs/")) return `[${found}](site:${found})`;
      if (found === "<") return "\\<";
      const href = symbols.get(name ?? found.slice(1, -1));
      const code = name && language === "go" ? `\`${name}\`` : found;
      return href ? `[${code}](${href})` : code;
    });
  return comment.split(/\n{2,}/).flatMap((paragraph) => {
    if (/^\s*- /m.test(paragraph)) return linked(paragraph);
    return paragraph.split(/((?:^(?: {2}|\t).*\n?)+)/m).map((part, i) => {
      if (i % 2 === 0) return linked(part);
      const code = part.replace(new RegExp(`^${/^\s*/.exec(part)?.[0]}`, "gm"), "").trimEnd();
      return `\`\`\`${language}\n${code}\n\`\`\``;
    });
  }).join("\n\n");
}

/** Overloads share one heading. */
export function withOverloads(declarations: Declaration[]): Declaration[] {
  const merged = new Map<string, Declaration>();
  for (const declaration of declarations) {
    const first = merged.get(declaration.name);
    merged.set(declaration.name, !first ? declaration : {
      ...first,
      signature: `${first.signature}\n${declaration.signature}`,
      comment: [first.comment, declaration.comment].filter(Boolean).join("\n\n"),
    });
  }
  return [...merged.values()];
}

export function libraryPages(language: string, pages: LibraryPage[]): Source[] {
  const flat = (all: Declaration[]): Declaration[] =>
    all.flatMap((each) => [each, ...flat(each.members ?? [])]);
  const symbols = new Map(pages.flatMap(({ path, declarations }) =>
    flat(declarations).map(({ name }) => [name, `site:${path}#${symbolAnchor(name)}`])));
  const link = (name: string, text = name): string => `[\`${text}\`](${symbols.get(name)})`;

  const section = (declaration: Declaration, level: number): string[] => {
    const { name, signature, comment, preface = "", members = [], bases = [] } = declaration;
    const known = bases.filter((base) => symbols.has(base)).map((base) => link(base));
    return [
      preface && prose(preface, language, symbols).replace(/^/gm, "> "),
      `${"#".repeat(level)} ${escaped(name)}`,
      `\`\`\`${language} signature\n${signature}\n\`\`\``,
      prose(comment, language, symbols),
      known.length > 0 ? `It also has the members of ${known.join(" and ")}.` : "",
      members.length > 5
        ? members.map((each) => link(each.name, shortName(each.name))).join(" ")
        : "",
      ...members.flatMap((member) => section(member, level + 1)),
    ];
  };

  return pages.map(({ path, title, introduction, comment = "", declarations }) => ({
    path,
    symbols,
    markdown: [
      `# ${escaped(title)}`,
      prose(comment, language, symbols),
      introduction,
      ...declarations.flatMap((declaration) => section(declaration, 2)),
    ].filter(Boolean).join("\n\n"),
  }));
}

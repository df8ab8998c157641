// Renders Markdown as GitHub does, with the same anchors, so that a page works in both places.

import hljs from "highlight.js/lib/core";
import bash from "highlight.js/lib/languages/bash";
import cmake from "highlight.js/lib/languages/cmake";
import cpp from "highlight.js/lib/languages/cpp";
import go from "highlight.js/lib/languages/go";
import ini from "highlight.js/lib/languages/ini";
import json from "highlight.js/lib/languages/json";
import nginx from "highlight.js/lib/languages/nginx";
import python from "highlight.js/lib/languages/python";
import typescript from "highlight.js/lib/languages/typescript";
import yaml from "highlight.js/lib/languages/yaml";
import MarkdownIt, { type Env, type Token } from "markdown-it";
import { resolve, type Source, urlOf } from "./page";
import { describeTables } from "./tables";
import { attributeOf, namesAt, textOf } from "./tokens";

const LANGUAGES = { bash, cmake, cpp, go, ini, json, nginx, python, typescript, yaml };
for (const [name, language] of Object.entries(LANGUAGES)) hljs.registerLanguage(name, language);

/** The rules get the source from the caller of parse() and render(). */
const sourceOf = (env?: Env): Source => env?.source as Source;

const markdown = new MarkdownIt({ html: true });
const { escapeHtml } = markdown.utils;

export const parse = (source: Source): Token[] => markdown.parse(source.markdown, { source });

export const render = (source: Source, tokens: Token[]): string =>
  markdown.renderer.render(tokens, markdown.options, { source });

/** Unlike in prose, case matters in the name of a symbol. */
export const symbolAnchor = (name: string): string =>
  name.replaceAll("::", ".").replace(/[^\w.]+/g, "-").replace(/^-|-$/g, "");

const headingAnchor = (text: string): string =>
  text.toLowerCase().replace(/[^\p{L}\p{N}_ -]/gu, "").replaceAll(" ", "-");

markdown.core.ruler.push("anchors", ({ tokens, env }) => {
  const anchorOf = sourceOf(env).symbols ? symbolAnchor : headingAnchor;
  const taken = new Set<string>();
  const name = (token: Token, wanted: string): void => {
    let id = wanted;
    for (let repeats = 1; taken.has(id); repeats++) id = `${wanted}-${repeats}`;
    taken.add(id);
    token.attrSet("id", id);
  };
  tokens.forEach((token, i) => {
    const [term] = namesAt(tokens, i);
    if (token.type === "heading_open") name(token, anchorOf(textOf(tokens[i + 1])));
    else if (term) name(token, `term-${symbolAnchor(term)}`);
  });
});

markdown.core.ruler.push("tables", ({ tokens }) => describeTables(tokens));

const { rules } = markdown.renderer;

// Comments are for the tests of the manual. Of other HTML, only explicit anchors take effect.
rules.html_block = rules.html_inline = (tokens, i) => {
  const html = tokens[i]?.content.replace(/<!--.*?-->/gs, "") ?? "";
  return /^(<a id="[\w-]+">|<\/a>|\s)*$/.test(html) ? html : escapeHtml(html);
};

function localUrl(source: Source, href: string): string {
  const target = resolve(source.path, href);
  return target ? urlOf(source.path, target) : href;
}

rules.link_open = (tokens, i, _options, env) =>
  `<a href="${escapeHtml(localUrl(sourceOf(env), attributeOf(tokens[i], "href")))}">`;

rules.image = (tokens, i, _options, env) => {
  const url = localUrl(sourceOf(env), attributeOf(tokens[i], "src"));
  const picture = `<img src="${escapeHtml(url)}" alt="${escapeHtml(textOf(tokens[i]))}">`;
  const isInLink = tokens.slice(0, i).findLast(({ tag }) => tag === "a")?.type === "link_open";
  return isInLink
    ? picture
    : `<a href="${escapeHtml(url)}" title="Open at full size">${picture}</a>`;
};

rules.heading_close = (tokens, i) => {
  const id = tokens[i - 2]?.attrGet("id");
  return `<a class="anchor" href="#${id}" aria-label="Link to this section"></a>` +
    `</${tokens[i]?.tag}>\n`;
};

// Wide tables and code scroll, which the keyboard can do only if they take the focus.
rules.table_open = (tokens, i, _options, _env, renderer) =>
  `<div class="table" tabindex="0"><table${renderer.renderAttrs(tokens[i] as Token)}>\n`;
rules.table_close = () => "</table></div>\n";

// A browser does not break a path or JSON, so a long request would take the width of its table.
rules.code_inline = (tokens, i) => {
  const parts = (tokens[i]?.content ?? "").split(/(?<=[\w}])(?=[/?&]\S)|(?<=,)(?=")/);
  return `<code>${parts.map((part) => escapeHtml(part)).join("<wbr>")}</code>`;
};

/** Links the types in a signature, so that a reader gets from a method to its options. */
function linkSymbols(html: string, source: Source): string {
  return html.replace(/<[^>]*>|&#?\w+;|(?<![\w.:])[A-Z]\w+\b(?!\()/g, (word) => {
    const href = source.symbols?.get(word);
    return href ? `<a href="${localUrl(source, href)}">${word}</a>` : word;
  });
}

rules.fence = (tokens, i, _options, env) => {
  const { info = "", content = "" } = tokens[i] ?? {};
  const [language = "", role] = info.split(" ");
  const html = hljs.getLanguage(language)
    ? hljs.highlight(content, { language, ignoreIllegals: true }).value
    : escapeHtml(content);
  const code = role === "signature" ? linkSymbols(html, sourceOf(env)) : html;
  const label = role ? ` class="${escapeHtml(role)}"` : "";
  return `<pre${label} tabindex="0"><code>${code}</code></pre>\n`;
};

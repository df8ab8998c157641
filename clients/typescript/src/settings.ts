import { checkOptions } from "./arguments";
import { Credentials } from "./credentials";
import {
  endpointsOfEnvironment, groupOfEnvironment, splitList, trim, withEnvironment,
} from "./environment";
import { invalid } from "./errors";

/**
 * A token, a CA or a certificate selects TLS. `ca`, `cert` and `key` are paths or PEM data. Files
 * are read again when they change.
 */
export interface ClientOptions {
  token?: string;
  /** The path of a file with the token, instead of `token`. */
  tokenFile?: string;
  /** The certificate authorities to trust instead of the default ones. */
  ca?: string | Uint8Array;
  /** A client certificate, instead of a token. */
  cert?: string | Uint8Array;
  key?: string | Uint8Array;
  /** The limit in seconds for each call, including its retries. The default is 30. */
  timeout?: number;
  /** The id of the only cluster that the client may use. */
  cluster?: string;
  /** With `false`, the client uses only its endpoints, and not the other nodes of the cluster. */
  discovery?: boolean;
}

export interface HostAndPort {
  host: string;
  port: number;
}

export interface Settings {
  endpoints: HostAndPort[];
  credentials: Credentials;
  timeoutMs: number;
  clusterId?: string;
  discovery: boolean;
  group?: bigint;
}

export function resolveSettings(
  given: string | readonly string[] | undefined,
  options: ClientOptions,
): Settings {
  checkOptions(
    options, "token", "tokenFile", "ca", "cert", "key", "timeout", "cluster", "discovery");
  if (given === undefined) {
    const settings = resolveSettings(endpointsOfEnvironment(), withEnvironment(options));
    return { ...settings, group: groupOfEnvironment() };
  }
  const list = typeof given === "string" ? splitList(given) : given;
  if (!list?.length) throw invalid("endpoints must be a list with at least one HOST:PORT");
  const texts = list.map((text) => trim(String(text)));
  const endpoints = texts.map((text, i) => {
    const endpoint = parseEndpoint(text);
    if (endpoint) return { ...endpoint, host: endpoint.host || "localhost" };
    // The text is left out, because a URL may contain a secret.
    throw invalid(`endpoint ${i + 1} must be HOST:PORT, or an http(s) URL without a path`);
  });
  const { tokenFile, ca, cert, key, timeout = 30, cluster: clusterId, discovery = true } = options;
  const token = trim(options.token?.toString() ?? "");
  if (!(timeout > 0 && timeout <= 86_400)) {
    throw invalid("timeout must be more than 0 and at most 86400 seconds");
  }
  if (clusterId !== undefined && !(typeof clusterId === "string" && /^[\w-]+$/.test(clusterId))) {
    throw invalid("cluster must be a string with the id that /v1/cluster returns");
  }
  if (typeof discovery !== "boolean") throw invalid("discovery must be true or false");
  const usesTls = Boolean(token || tokenFile || ca || cert || key) ||
    texts.some((text) => text.startsWith("https://"));
  if (usesTls && texts.some((text) => text.startsWith("http://"))) {
    throw invalid("http:// cannot be combined with a token, a certificate or https://");
  }
  const credentials = new Credentials({ ...options, token }, usesTls);
  return { endpoints, credentials, timeoutMs: timeout * 1000, clusterId, discovery };
}

export function parseEndpoint(text: string): HostAndPort | undefined {
  const parts = /^(?:(https?):\/\/)?(?:\[([\da-fA-F:.]+)\]|([\w.-]*))(?::(\d+))?\/?$/.exec(text);
  if (!parts) return undefined;
  const [, scheme, ipv6, name, digits] = parts;
  const port = Number(digits ?? (scheme && (scheme === "https" ? 443 : 80)));
  return port > 0 && port < 65_536 ? { host: ipv6 ?? name ?? "", port } : undefined;
}

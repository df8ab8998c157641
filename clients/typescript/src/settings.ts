import { closeSync, openSync, readSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext, type SecureContext } from "node:tls";
import { checkOptions } from "./arguments";
import { invalid } from "./errors";

/** A token, a CA or a certificate selects TLS. `ca`, `cert` and `key` are paths or PEM data. */
export interface ClientOptions {
  token?: string;
  /** The certificate authorities to trust instead of the default ones. */
  ca?: string | Uint8Array;
  /** A client certificate, instead of a token. */
  cert?: string | Uint8Array;
  key?: string | Uint8Array;
  /** The limit in seconds for each call, including its retries. The default is 30. */
  timeout?: number;
}

export interface Address {
  host: string;
  port: number;
}

export interface Settings {
  addresses: Address[];
  token?: string;
  tls?: SecureContext;
  timeoutMs: number;
  group?: bigint;
}

const CREDENTIALS_BYTES_MAX = 1 << 20;

const variable = (name: string) => process.env[`MULTIRAFTCTL_${name}`]?.trim() || undefined;

export function resolveSettings(
  endpoints: string | readonly string[] | undefined,
  options: ClientOptions,
): Settings {
  checkOptions(options, "token", "ca", "cert", "key", "timeout");
  if (endpoints === undefined) {
    const list = variable("ENDPOINTS") ?? "localhost:9090";
    return { ...resolveSettings(list, withEnvironment(options)), group: groupOfEnvironment() };
  }
  const list = typeof endpoints === "string" ? endpoints.split(",") : endpoints;
  if (!list?.length) throw invalid("endpoints must be a list with at least one HOST:PORT");
  const texts = list.map((text) => String(text).trim());
  const addresses = texts.map((text, i) => {
    const address = parseAddress(text);
    if (address) return { ...address, host: address.host || "localhost" };
    // The text is left out, because a URL may contain a secret.
    throw invalid(`endpoint ${i + 1} must be HOST:PORT, or an http(s) URL without a path`);
  });
  const { ca, cert, key, timeout = 30 } = options;
  const token = options.token?.toString().trim();
  if (token && !/^[\w.~+/=-]+$/.test(token)) {
    throw invalid("a token has only letters, digits and -._~+/=");
  }
  if (!(timeout > 0 && timeout <= 86_400)) {
    throw invalid("timeout must be more than 0 and at most 86400 seconds");
  }
  const isSecure = token || ca || cert || key || texts.some((text) => text.startsWith("https://"));
  if (isSecure && texts.some((text) => text.startsWith("http://"))) {
    throw invalid("http:// cannot be combined with a token, a certificate or https://");
  }
  const tls = isSecure ? loadTls(options) : undefined;
  return { addresses, token, tls, timeoutMs: timeout * 1000 };
}

export function parseAddress(text: string): Address | undefined {
  const parts = /^(?:(https?):\/\/)?(?:\[([\da-fA-F:.]+)\]|([\w.-]*))(?::(\d+))?\/?$/.exec(text);
  if (!parts) return undefined;
  const [, scheme, ipv6, name, digits] = parts;
  const port = Number(digits ?? (scheme && (scheme === "https" ? 443 : 80)));
  return port > 0 && port < 65_536 ? { host: ipv6 ?? name ?? "", port } : undefined;
}

function groupOfEnvironment(): bigint | undefined {
  const text = variable("GROUP");
  if (text === undefined) return undefined;
  if (/^0*[1-9]\d*$/.test(text)) return BigInt(text);
  throw invalid(`MULTIRAFTCTL_GROUP must be a whole number from 1 up, not "${text}"`);
}

/** Takes from the variables of multiraftctl what the options have left open. */
function withEnvironment(options: ClientOptions): ClientOptions {
  const directory = variable("SECURITY_DIR");
  const ca = options.ca ?? variable("CACERT") ?? (directory && join(directory, "ca.crt"));
  if (options.token || options.cert) return { ...options, ca };
  const cert = variable("CERT");
  let token = variable("TOKEN");
  let tokenFile = variable("TOKEN_FILE");
  if (directory && !token && !cert) tokenFile ??= join(directory, "admin.token");
  if (tokenFile) token = readCredentials("token", tokenFile).split("\n")[0];
  return { ...options, ca, token, cert, key: variable("KEY") };
}

function readCredentials(what: string, path: string): string {
  const content = Buffer.alloc(CREDENTIALS_BYTES_MAX + 1);
  let length = 0;
  let file;
  try {
    file = openSync(path, "r");
    for (let count = -1; count !== 0 && length < content.length; length += count) {
      count = readSync(file, content.subarray(length));
    }
  } catch (error) {
    // The path is left out, because it may be a secret that was given in place of its file.
    throw invalid(`cannot read the ${what} file: ${(error as NodeJS.ErrnoException).code}`);
  } finally {
    if (file !== undefined) closeSync(file);
  }
  if (length > CREDENTIALS_BYTES_MAX) throw invalid(`the ${what} file may have at most 1 MiB`);
  return content.toString("utf8", 0, length);
}

function loadPem(what: string, source?: string | Uint8Array): string | undefined {
  if (!source) return undefined;
  const isPath = typeof source === "string" && !source.includes("-----BEGIN ");
  const pem = isPath ? readCredentials(what, source) : Buffer.from(source).toString();
  if (!pem.includes("-----BEGIN ")) throw invalid(`the ${what} is not in PEM format`);
  return pem;
}

function loadTls(options: ClientOptions): SecureContext {
  if (!options.cert !== !options.key) throw invalid("cert and key must be given together");
  const ca = loadPem("CA", options.ca);
  const cert = loadPem("client certificate", options.cert);
  const key = loadPem("client key", options.key);
  try {
    return createSecureContext({ ca, cert, key });
  } catch (error) {
    throw invalid(`cannot load the client certificate: ${(error as Error).message}`);
  }
}

// Reads the variables and the token file of multiraftctl in the same way as multiraftctl does.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { invalid } from "./errors";
import type { ClientOptions } from "./settings";

const UNIT_NS: Record<string, bigint> = {
  ns: 1n, us: 1000n, ms: 1_000_000n, s: 1_000_000_000n, m: 60_000_000_000n, h: 3_600_000_000_000n,
  d: 86_400_000_000_000n,
};

/** Also removes the invisible characters that come with text from a web page or a chat. */
export const trim = (text: string) => text.replace(/^[\s\u200b]+|(?<![\s\u200b])[\s\u200b]+$/g, "");

const variable = (name: string) => trim(process.env[`MULTIRAFTCTL_${name}`] ?? "") || undefined;

export const splitList = (text: string) => text.split(",").map(trim).filter((item) => item !== "");

/** Parses "90", "90s", "1m30s" or "1.5m". Returns undefined unless that is whole seconds. */
export function parseSeconds(text: string): number | undefined {
  if (/^\d+$/.test(text)) return Number(text);
  const scale = 10n ** BigInt(text.length); // This makes every fraction an integer.
  let sum = 0n;
  const rest = text.replace(/^\+/, "").replace(
    /(?=\.?\d)(\d*)(?:\.(\d*))?(ns|us|ms|s|m|h|d)/gy,
    (_, whole: string, fraction: string = "", unit: string) => {
      sum += (BigInt(whole + fraction) * UNIT_NS[unit]! * scale) / 10n ** BigInt(fraction.length);
      return "";
    },
  );
  const second = UNIT_NS.s! * scale;
  return rest === "" && sum % second === 0n ? Number(sum / second) : undefined;
}

export function checkToken(token: string): string {
  if (/^[\w.~+/=-]+$/.test(token)) return token;
  throw invalid("a token has only letters, digits and -._~+/=");
}

/** Returns the first token. Each line is blank, a comment, or a token that may be in quotes. */
export function parseTokenFile(text: string): string {
  const lines = text.split(/[\r\n]/).map(trim).filter((line) => line && !line.startsWith("#"));
  const tokens = lines.map((line) => {
    const quoted = /^(["'])(.*?)\1[\s\u200b]*(?:#.*)?$/.exec(line);
    return checkToken(quoted?.[2] ?? trim(line.replace(/[\s\u200b]#.*/, "")));
  });
  if (!tokens[0]) throw invalid("the token file has no token; write the token into it");
  return tokens[0];
}

export function endpointsOfEnvironment(): string[] {
  const endpoints = splitList(variable("ENDPOINTS") ?? "");
  return endpoints.length > 0 ? endpoints : ["localhost:9090"];
}

export function groupOfEnvironment(): bigint | undefined {
  const text = variable("GROUP");
  if (text === undefined) return undefined;
  if (/^0*[1-9]\d*$/.test(text) && BigInt(text) < 2n ** 64n) return BigInt(text);
  throw invalid(`MULTIRAFTCTL_GROUP must be a whole number from 1 up, not "${text}"`);
}

function timeoutOfEnvironment(): number | undefined {
  const text = variable("TIMEOUT");
  if (text === undefined) return undefined;
  const seconds = parseSeconds(text);
  if (seconds && seconds <= 86_400) return seconds;
  const expected = "whole seconds from 1 to 86400, such as 90 or 1m30s";
  throw invalid(`MULTIRAFTCTL_TIMEOUT must be ${expected}, not "${text}"`);
}

function userOfEnvironment(directory?: string): ClientOptions {
  const [tokenFile, cert, key] = [variable("TOKEN_FILE"), variable("CERT"), variable("KEY")];
  const token = tokenFile ? undefined : variable("TOKEN");
  if (!directory || token || tokenFile || cert || key) return { token, tokenFile, cert, key };
  const isOfNode = existsSync(join(directory, "admin.token.sha256"));
  return isOfNode
    ? { cert: join(directory, "tls.crt"), key: join(directory, "tls.key") }
    : { tokenFile: join(directory, "admin.token") };
}

/** Takes from the variables what the options have left open. */
export function withEnvironment(options: ClientOptions): ClientOptions {
  const directory = variable("SECURITY_DIR");
  const namesUser = options.token || options.tokenFile || options.cert;
  return {
    ...(namesUser ? options : userOfEnvironment(directory)),
    ca: options.ca ?? variable("CACERT") ?? (directory && join(directory, "ca.crt")),
    cluster: options.cluster ?? variable("CLUSTER_ID"),
    discovery: options.discovery,
    timeout: options.timeout ?? timeoutOfEnvironment(),
  };
}

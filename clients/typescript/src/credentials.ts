import { X509Certificate } from "node:crypto";
import { closeSync, openSync, readSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { createSecureContext, type SecureContext } from "node:tls";
import { checkToken, parseTokenFile } from "./environment";
import { invalid, type Problem, Unauthenticated } from "./errors";
import { shortHash } from "./retry_text";
import type { ClientOptions } from "./settings";
import { performance } from "./timers";

const FILE_BYTES_MAX = 1 << 20;
const CHECK_MS = 1000;

/** The credentials at one time. The object is replaced when a file changes. */
export interface Secrets {
  readonly authorization?: string;
  readonly tls?: SecureContext;
}

function readFile(what: string, path: string): string {
  const chunks = [];
  let length = 0;
  let file;
  try {
    file = openSync(path, "r");
    for (let count = -1; count !== 0 && length <= FILE_BYTES_MAX; length += count) {
      const chunk = Buffer.alloc(16 << 10);
      chunks.push(chunk.subarray(0, (count = readSync(file, chunk))));
    }
  } catch (error) {
    // The path is left out, because it may be a secret that was given in place of its file.
    const { code } = error as NodeJS.ErrnoException;
    throw invalid(`cannot read the ${what} file (${code}); check its path and permissions`);
  } finally {
    if (file !== undefined) closeSync(file);
  }
  if (length > FILE_BYTES_MAX) throw invalid(`the ${what} file may have at most 1 MiB`);
  return Buffer.concat(chunks).toString();
}

/** Returns the present contents of a file, or data that the application has given. */
type Source = () => string | undefined;

function fileSource(what: string, givenPath: string): Source {
  const path = resolve(givenPath); // The application may change its directory later.
  const first = readFile(what, path);
  // A pipe can be read only once.
  const isRegular = statSync(path, { throwIfNoEntry: false })?.isFile();
  return () => (isRegular ? readFile(what, path) : first);
}

function pemSource(what: string, given?: string | Uint8Array): Source {
  if (!given) return () => undefined;
  if (typeof given === "string" && !given.includes("-----BEGIN ")) return fileSource(what, given);
  const pem = Buffer.from(given).toString();
  return () => pem;
}

/** Also refuses a file that is only partly written. */
function checkPem(what: string, pem?: string) {
  if (pem === undefined) return;
  const blocks = pem.split("-----BEGIN ").slice(1);
  if (blocks.length === 0 || !blocks.every((block) => /-----END .*-----/.test(block))) {
    throw invalid(`the ${what} is not in PEM format`);
  }
}

function createContext(ca?: string, cert?: string, key?: string): SecureContext {
  checkPem("CA", ca);
  checkPem("client certificate", cert);
  checkPem("client key", key);
  try {
    if (ca) new X509Certificate(ca); // A context would silently ignore a damaged CA.
    return createSecureContext({ ca, cert, key });
  } catch (error) {
    throw invalid(`cannot load the CA or the client certificate: ${(error as Error).message}`);
  }
}

/** The token and the TLS settings of a client, which follow the changes of their files. */
export class Credentials {
  readonly #token: Source;
  readonly #pems?: Source[];
  #loadedPems?: (string | undefined)[];
  #secrets: Secrets = {};
  #checkedAt = performance.now();

  /** Throws if a file is missing or invalid. */
  constructor({ token, tokenFile, ca, cert, key }: ClientOptions, usesTls: boolean) {
    if (token && tokenFile) throw invalid("give either token or tokenFile, not both");
    if (!cert !== !key) throw invalid("cert and key must be given together");
    const file = tokenFile ? fileSource("token", tokenFile) : undefined;
    const fixed = token ? checkToken(token) : undefined;
    this.#token = () => (file ? parseTokenFile(file()!) : fixed);
    if (usesTls) {
      this.#pems =
        [pemSource("CA", ca), pemSource("client certificate", cert), pemSource("client key", key)];
    }
    this.#loadToken();
    this.#loadTls();
  }

  current(now: number): Secrets {
    if (now - this.#checkedAt >= CHECK_MS) this.#reload();
    return this.#secrets;
  }

  /** Names the token, or else the certificate, as `multiraftctl token list` names a token. */
  id(): string {
    const token = this.current(performance.now()).authorization?.slice("Bearer ".length);
    const certificate = this.#loadedPems?.[1];
    if (token) return shortHash(token);
    return certificate ? shortHash(new X509Certificate(certificate).raw) : "";
  }

  /** Whether an attempt that has used these secrets may succeed with the present files. */
  haveChanged(used: Secrets, { kind, code }: Problem): boolean {
    if (kind !== Unauthenticated && code !== "tls") return false;
    if (used === this.#secrets) this.#reload();
    return used !== this.#secrets;
  }

  #reload() {
    this.#checkedAt = performance.now();
    for (const load of [() => this.#loadToken(), () => this.#loadTls()]) {
      try {
        load();
      } catch {
        // The file is probably being replaced, so its last valid contents stay in use.
      }
    }
  }

  #loadToken() {
    const token = this.#token();
    const authorization = token && `Bearer ${token}`;
    if (authorization === this.#secrets.authorization) return;
    this.#secrets = { ...this.#secrets, authorization };
  }

  #loadTls() {
    const pems = this.#pems?.map((source) => source());
    const loaded = this.#loadedPems;
    if (!pems || (loaded && pems.every((pem, i) => pem === loaded[i]))) return;
    this.#secrets = { ...this.#secrets, tls: createContext(...pems) };
    this.#loadedPems = pems;
  }
}

import * as net from "node:net";
import * as tls from "node:tls";
import { Bundler } from "./bundle";
import type { HostAndPort } from "./settings";
import { performance } from "./timers";

const IDLE_CONNECTIONS_MAX = 256;
/** A node closes a connection after 75 seconds without a request. */
const IDLE_MS_MAX = 60_000;

/** Receives the events of a connection while it uses that connection. */
export interface ConnectionUser {
  onEstablished(): void;
  onData(data: Buffer): void;
  /** The server has closed the connection in an orderly way. */
  onEnd(): void;
  /** It may be called more than once. */
  onClose(error?: Error): void;
}

/** One socket, which does not keep the process alive. */
export class Connection {
  /** Nothing is written until the socket is connected, and the server's certificate is verified. */
  isEstablished = false;
  isReused = false;
  user?: ConnectionUser;
  /** Undefined while a request uses the connection. */
  idleSince?: number;

  constructor(
    readonly socket: net.Socket,
    readonly context: tls.SecureContext | undefined,
    private readonly onIdle: () => void,
  ) {
    socket.unref().setNoDelay().setKeepAlive(true, 1000);
    socket.once(context ? "secureConnect" : "connect", () => {
      this.isEstablished = true;
      this.user?.onEstablished();
    });
    socket.on("data", (data: Buffer) => (this.user ? this.user.onData(data) : socket.destroy()));
    socket.on("end", () => (this.user ? this.user.onEnd() : socket.destroy()));
    socket.on("error", (error) => this.user?.onClose(error));
    socket.on("close", () => this.user?.onClose());
  }

  /** Returns the connection to its pool. */
  release() {
    this.user = undefined;
    this.socket.resume();
    this.onIdle();
  }

  closeIfIdle() {
    if (this.idleSince !== undefined) this.socket.destroy();
  }
}

/** The connections to one address. */
export class Pool {
  readonly bundler = new Bundler();
  /** The most recently used connection is the last. */
  #idle: Connection[] = [];
  #session?: { context: tls.SecureContext; ticket: Buffer };
  #isRetired = false;

  /** `sockets` has all open sockets of the client. */
  constructor(
    private readonly target: HostAndPort,
    private readonly ip: string,
    private readonly sockets: Set<net.Socket>,
  ) {}

  get hasIdle(): boolean {
    return this.#idle.length > 0;
  }

  /** Returns an idle connection that was made with this TLS context, or else a new one. */
  take(context: tls.SecureContext | undefined, now: number): Connection {
    for (let connection; (connection = this.#idle.pop()); connection.socket.destroy()) {
      const isRecent = now - connection.idleSince! < IDLE_MS_MAX;
      if (isRecent && connection.context === context && connection.socket.writable) {
        connection.idleSince = undefined;
        connection.isReused = true;
        return connection;
      }
    }
    return this.open(context);
  }

  open(context?: tls.SecureContext): Connection {
    const socket = context ? this.#connectTls(context) : net.connect(this.target.port, this.ip);
    const connection: Connection = new Connection(socket, context, () => this.#put(connection));
    this.sockets.add(socket);
    socket.once("close", () => {
      this.sockets.delete(socket);
      this.#idle = this.#idle.filter((other) => other !== connection);
    });
    return connection;
  }

  closeIdle(unusedSince = Infinity) {
    for (const { idleSince, socket } of this.#idle) if (idleSince! < unusedSince) socket.destroy();
  }

  /** Closes each connection as soon as no request uses it. */
  retire() {
    this.#isRetired = true;
    this.closeIdle();
  }

  #put(connection: Connection) {
    connection.idleSince = performance.now();
    if (this.#isRetired || !connection.socket.writable) return connection.closeIfIdle();
    if (this.#idle.push(connection) > IDLE_CONNECTIONS_MAX) this.#idle.shift()!.closeIfIdle();
  }

  #connectTls(context: tls.SecureContext): net.Socket {
    const { host, port } = this.target;
    const socket = tls.connect({
      host: this.ip,
      port,
      servername: net.isIP(host) ? undefined : host,
      secureContext: context,
      rejectUnauthorized: true,
      session: this.#session?.context === context ? this.#session.ticket : undefined,
    });
    socket.on("session", (ticket) => (this.#session = { context, ticket }));
    return socket.on("error", () => (this.#session = undefined));
  }
}

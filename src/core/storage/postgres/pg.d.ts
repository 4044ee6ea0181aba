/**
 * Declares the parts of the `pg` package that this module uses. The package's own types are
 * published separately.
 */
declare module 'pg' {
  export interface Statement {
    /**
     * The name of the prepared statement. The server plans a named statement only once per
     * connection.
     */
    readonly name?: string
    readonly text: string
    readonly values?: unknown[]
    /** The timeout in milliseconds. It overrides the pool's timeout. */
    readonly query_timeout?: number
  }
  export interface Queries {
    query<Row>(sql: string, values?: unknown[]): Promise<{ readonly rows: Row[] }>
    query<Row>(statement: Statement): Promise<{ readonly rows: Row[] }>
  }
  /** It emits each message of the server under the message's name. */
  export interface Connection {
    readonly stream: { destroy(): void; unref(): void }
    on(name: string, listener: (message: { readonly mechanisms?: string[] }) => void): this
    once(name: string, listener: () => void): this
  }
  export class Client implements Queries {
    constructor(config: ClientConfig)
    /** The process id that the server, or a pooler, reported at login. */
    readonly processID?: number | null
    readonly connection: Connection
    connect(): Promise<unknown>
    query<Row>(sql: string, values?: unknown[]): Promise<{ readonly rows: Row[] }>
    query<Row>(statement: Statement): Promise<{ readonly rows: Row[] }>
    end(): Promise<void>
    on(event: 'end' | 'error', listener: () => void): this
    on(event: 'notification', listener: (message: { readonly payload?: string }) => void): this
  }
  export interface PoolClient extends Client {
    /** @param isBroken If true, the pool discards the connection instead of reusing it. */
    release(isBroken?: boolean): void
  }
  export interface ClientConfig {
    readonly connectionString?: string
    readonly host?: string
    readonly port?: number
    readonly user?: string
    readonly database?: string
    /** Called when the server asks for a password. */
    readonly password?: () => string
    /** Returns the socket, on which the driver then calls `connect`. */
    readonly stream?: () => unknown
    readonly ssl?: false
    readonly sslnegotiation?: 'postgres'
    readonly enableChannelBinding?: boolean
    readonly connectionTimeoutMillis?: number
    readonly query_timeout?: number
    readonly keepAlive?: boolean
    readonly keepAliveInitialDelayMillis?: number
    /** Whether a connection sends a statement while earlier ones are still unanswered. */
    readonly pipeline?: boolean
    readonly application_name?: string
    readonly types?: { getTypeParser(type: number): (text: string) => unknown }
  }
  export class Pool implements Queries {
    constructor(config: ClientConfig & { readonly max?: number })
    query<Row>(sql: string, values?: unknown[]): Promise<{ readonly rows: Row[] }>
    query<Row>(statement: Statement): Promise<{ readonly rows: Row[] }>
    readonly idleCount: number
    readonly waitingCount: number
    connect(): Promise<PoolClient>
    end(): Promise<void>
    on(event: 'error', listener: (error: Error) => void): this
  }
}

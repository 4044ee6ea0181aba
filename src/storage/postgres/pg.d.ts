/** What is used of the package here: its own types come in a package of their own. */
declare module 'pg' {
  export interface Statement {
    /** The server plans a statement that has a name once for each connection. */
    readonly name?: string
    readonly text: string
    readonly values?: unknown[]
    /** Milliseconds, in place of those of the pool. */
    readonly query_timeout?: number
  }
  export interface Queries {
    query<Row>(sql: string, values?: unknown[]): Promise<{ readonly rows: Row[] }>
    query<Row>(statement: Statement): Promise<{ readonly rows: Row[] }>
  }
  export interface PoolClient extends Queries {
    /** A path where the server is reached through the file system. */
    readonly host: string
    /** Whether the connection is encrypted, and how. */
    readonly ssl: unknown
    /** The process id that the server, or a pooler, reported at login. */
    readonly processID?: number | null
    /** @param isBroken it is not used again */
    release(isBroken?: boolean): void
    on(event: 'end' | 'error', listener: () => void): this
    on(event: 'notification', listener: (message: { readonly payload?: string }) => void): this
  }
  export interface PoolConfig {
    readonly connectionString: string
    readonly max?: number
    readonly connectionTimeoutMillis?: number
    readonly query_timeout?: number
    readonly keepAlive?: boolean
    readonly keepAliveInitialDelayMillis?: number
    /** Whether a connection sends a statement while earlier ones are still unanswered. */
    readonly pipeline?: boolean
    readonly application_name?: string
    /** Before anybody else uses the connection. */
    readonly onConnect?: (client: PoolClient) => Promise<unknown>
    readonly types?: { getTypeParser(type: number): (text: string) => unknown }
  }
  export class Pool implements Queries {
    constructor(config: PoolConfig)
    readonly totalCount: number
    readonly idleCount: number
    readonly waitingCount: number
    query<Row>(sql: string, values?: unknown[]): Promise<{ readonly rows: Row[] }>
    query<Row>(statement: Statement): Promise<{ readonly rows: Row[] }>
    connect(): Promise<PoolClient>
    end(): Promise<void>
    on(event: 'error', listener: (error: Error) => void): this
  }
}

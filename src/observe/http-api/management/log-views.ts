/** What `/logs` needs from a node. */
import type { LogLevel } from '../../../core/base/index.ts'
import type { FabricLog, LogCursor, ManagementRole } from '../../../core/wire/index.ts'
import type { TokenProof } from './actor.ts'

export interface FabricLogViews {
  /** Rejects with `RequestRefusal` if a first request has a scope that no node knows. */
  read(question: LogsQuestion, caller: LogsCaller): Promise<FabricLog>
  /** @param token One that this node has accepted. */
  proofOfToken(token: string): Promise<TokenProof>
}

export interface LogsQuestion {
  /** An empty list selects all scopes. */
  readonly scopes: readonly string[]
  readonly level: LogLevel | undefined
  readonly text: string | undefined
  /** The ids of traces, requests, jobs or runs. An empty list selects all lines. */
  readonly ids?: readonly string[]
  /** Names or URLs. An empty list selects all nodes. */
  readonly nodes: readonly string[]
  readonly limit: number
  /** The cursors of earlier answers by node id, or undefined in a first request. */
  readonly after: Readonly<Record<string, LogCursor>> | undefined
  /** The id under which the caller leases `scopes`. Without scopes, its lease ends. */
  readonly follower: string | undefined
}

export interface LogsCaller {
  readonly name: string
  readonly address: string
  /** The role of the caller's token, or null if it has shown none. */
  readonly role: ManagementRole | null
  /** The token or API key in the request. It must not leave the node. */
  readonly token: string | undefined
  /** It is set for a session, and describes the token that has opened it. */
  readonly proof?: TokenProof | undefined
  /** Whether the caller is known to run on the node's host. */
  readonly isLocal: boolean
  /** Whether the serving node treats the caller as an operator even without a token. */
  readonly mayOperate?: boolean
  /** The local token is valid for the serving node alone. */
  readonly hasLocalToken: boolean
}

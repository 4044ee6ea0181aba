/** Reads this node's log from a cursor, and renews the lease of the follower that asks. */
import type { Env } from '../../../core/base/index.ts'
import { componentOfChannel, type Log, lineMatcher } from '../../../core/telemetry/index.ts'
import type { LogCursor, LoggingNode, LogLine } from '../../../core/wire/index.ts'
import type { Audit } from '../../../observe/audit/index.ts'
import type { LogsQuestion } from '../../../observe/http-api/index.ts'
import type { LogRight } from '../nodes/log-rights.ts'
import { ScopeLeases } from './scope-leases.ts'

export interface PageQuestion extends Omit<LogsQuestion, 'after' | 'nodes'> {
  readonly after: LogCursor | undefined
}

export interface LogPage extends Omit<LoggingNode, 'name' | 'node_id'> {
  readonly lines: readonly LogLine[]
  readonly omitted: number
  /** For each requested scope, the warning that this node does not know it, or null. */
  readonly warnings: readonly (string | null)[]
}

export interface OwnLogDeps {
  readonly env: Pick<Env, 'clock' | 'random' | 'timers'>
  readonly log: Log
  readonly audit: Pick<Audit, 'record'>
  monitoringUrl(): string | null
}

type LineFilter = Pick<PageQuestion, 'ids' | 'level' | 'scopes' | 'text'>

interface Reader {
  readonly name: string
  readonly address: string
  readonly through?: string
}

export class OwnLog {
  readonly #deps: OwnLogDeps
  readonly #leases: ScopeLeases
  /** It is drawn on first use, so that a simulation without readers draws nothing. */
  #process: string | undefined

  constructor(deps: OwnLogDeps) {
    this.#deps = deps
    this.#leases = new ScopeLeases(deps.log, deps.env)
  }

  page(question: PageQuestion, reader: Reader, right: LogRight): LogPage {
    const { env, log, monitoringUrl } = this.#deps
    const { after, limit, scopes } = question
    this.#process ??= env.random.ulid()
    const warnings = scopes.map((scope) => log.scopes.warnings([scope])[0] ?? null)
    const known = scopes.filter((_, at) => warnings[at] === null)
    const lease = this.#lease({ ...question, scopes: known }, reader, right)
    const position = after?.process === this.#process ? after.line : 0
    const { droppedUntil, end, lines, lost } = log.linesAfter(position, filterOf(question))
    return {
      monitoring_url: monitoringUrl(),
      cursor: { process: this.#process, line: end },
      lost,
      ...(droppedUntil !== undefined && { dropped_until: droppedUntil }),
      scopes_on: known.every((scope) => log.debugs(scope)),
      lease,
      lines: lines.slice(-limit),
      omitted: Math.max(0, lines.length - limit),
      warnings,
    }
  }

  matcher(question: LineFilter): (line: LogLine) => boolean {
    return lineMatcher(filterOf(question), this.#deps.log.scopes)
  }

  stop(): void {
    this.#leases.stop()
  }

  #lease({ follower, scopes }: PageQuestion, reader: Reader, right: LogRight): LogPage['lease'] {
    if (follower === undefined) return 'none'
    if (right !== 'switch') return scopes.length === 0 ? 'none' : 'forbidden'
    const { address, name: actor, through = null } = reader
    const lease = this.#leases.hold(`${actor} ${follower}`, scopes)
    if (lease === 'started') {
      const text = `The log has DEBUG lines of ${scopes.join(', ')} while they are followed`
      // The answer does not wait for the storage, whose failure may be what the operator looks for.
      const by = { actor, address, through }
      void this.#deps.audit.record({ ...by, action: 'log.follow', outcome: 'done', text })
    }
    return lease
  }
}

function filterOf({ ids, level, scopes, text }: LineFilter) {
  const shown = scopes.flatMap((scope) => [scope, componentOfChannel(scope) ?? scope])
  return { ids, level, text, scopes: shown }
}

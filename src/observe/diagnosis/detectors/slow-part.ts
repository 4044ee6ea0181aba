/**
 * Finds the part of the requests to a slow dependency that takes their time. The measurements have
 * only whole requests, but kept traces have the phases of a connection and each kind of statement.
 */
import { CONNECTION_PHASES, type NestedStep } from '../../../core/base/index.ts'
import {
  commands,
  FIRST_LOOK,
  type Finding,
  type SlowPart,
  UNKNOWN_WHY,
  withoutDoubt,
} from '../../../core/telemetry/index.ts'
import { OWN_DATABASE } from '../../../core/wire/index.ts'

/** A request that has not ended counts with its time so far. */
export type TimedRequest = NestedStep & { readonly ms: number }

/** One slow request may be chance. */
const SLOW_REQUESTS_MIN = 2
const SHARE_MIN = 0.6
/** A request is slow if it takes this share of the time of the typical bad one, or longer. */
const SLOW_SHARE = 0.2
/** Only the summary of a query has a second word, which is its table. */
const SQL = /^(?:SELECT|INSERT|UPDATE|DELETE|MERGE|WITH) ./
/** A child process and the opening of a socket ask no server for an answer. */
const NO_REQUEST = /^(?:run |connect$)/
const TRANSACTION = /^(?:BEGIN|START)\b/

/**
 * @param bad The requests of the bad traces.
 * @param all The requests of all traces of the same time.
 */
export function slowPartOf(
  bad: readonly TimedRequest[],
  all: readonly TimedRequest[],
): SlowPart | undefined {
  const totalMs = sumOf(bad, ({ ms }) => ms)
  // Each request is weighed by its time, so that many fast ones do not hide the slow ones.
  const typicalMs = sumOf(bad, ({ ms }) => ms * ms) / totalMs
  const isSlow = ({ ms }: TimedRequest): boolean => ms >= SLOW_SHARE * typicalMs
  const slow = bad.filter(isSlow)
  if (slow.length < SLOW_REQUESTS_MIN) return undefined
  const isMost = (msOf: (one: TimedRequest) => number): boolean =>
    sumOf(slow, msOf) >= SHARE_MIN * sumOf(slow, ({ ms }) => ms)
  const phase = CONNECTION_PHASES.find((name) => isMost((one) => phaseMs(one, name)))
  if (phase !== undefined) return { is: phase }
  // Without a summary, the node does not record the phases either.
  if (!isMost((one) => (one.summary === undefined ? 0 : one.ms))) return undefined
  if (isMost((one) => (isConnecting(one) ? one.ms : 0))) return undefined
  const summaries = [...new Set(slow.flatMap(({ summary }) => summary ?? []))]
  if (summaries.some((text) => NO_REQUEST.test(text))) return undefined
  if (!all.some(({ summary = '' }) => SQL.test(summary))) return { is: 'answer' }
  const statement = summaries.find((text) => isMost((one) => (one.summary === text ? one.ms : 0)))
  // A transaction that is slow to begin has not asked for anything yet.
  if (statement === undefined || TRANSACTION.test(statement)) return { is: 'all_statements' }
  const others = all.filter(({ summary = statement }) => summary !== statement)
  if (others.length === 0) return { is: 'only_statement', statement }
  const areOthersFast = others.filter(isSlow).length <= SLOW_SHARE * others.length
  return areOthersFast ? { is: 'statement', statement } : { is: 'all_statements' }
}

/**
 * Returns the one statement that fails, because the error of a server keeps no names.
 * @param all The requests of all traces since the onset.
 */
export function failingPartOf(all: readonly NestedStep[]): SlowPart | undefined {
  const failed = all.filter(({ error }) => error !== '')
  const [statement = '', ...others] = new Set(failed.map(({ summary }) => summary))
  const isOne = failed.length >= SLOW_REQUESTS_MIN && others.length === 0 && SQL.test(statement)
  return isOne ? { is: 'failing_statement', statement } : undefined
}

/** Gives a finding that has no lead the one that its traces show. */
export function withSlowPart(finding: Finding): Finding {
  const { detail = '', remedy, subject, traces, work } = finding
  const part = traces?.slowPart
  if (part?.is === 'failing_statement' && work?.operation === undefined)
    return { ...finding, detail: `The statement '${part.statement}' fails. ${detail}`.trim() }
  if (part === undefined || !remedy.includes(FIRST_LOOK)) return finding
  // A wait for the pool has only the phases. A finding that has a lead needs no broad one.
  const isBroad = part.is === 'answer' || part.is === 'all_statements'
  const isOfPool = work?.operation === 'acquire' || work?.operation === 'hold'
  const hasLead = !remedy.includes(UNKNOWN_WHY) || finding.origin !== undefined
  const fits = isBroad ? !hasLead : !isOfPool || part.statement === undefined
  const words = fits ? wordsOf(part, subject) : undefined
  if (words === undefined) return finding
  const [before = '', after = ''] = withoutDoubt(remedy).split(FIRST_LOOK)
  return {
    ...finding,
    detail: `${words.detail} ${detail}`.trim(),
    remedy: `${before}${words.remedy} ${FIRST_LOOK}${after}`,
  }
}

/** Returns undefined for a part that only a later release knows. */
function wordsOf({ is, statement }: SlowPart, server: string) {
  switch (is) {
    case 'lookup_ms':
      return {
        detail: 'Most of that time is spent in name lookups, before the server is asked.',
        remedy: 'Check the name servers of the affected nodes.',
      }
    case 'connect_ms':
      return {
        detail: 'Most of that time is spent in opening connections.',
        remedy: `Check the network to ${server}, and whether it accepts connections fast enough.`,
      }
    case 'tls_ms':
      return {
        detail: 'Most of that time is spent in TLS handshakes.',
        remedy: `Keep the connections open between requests, and check whatever ends TLS at ${server}.`,
      }
    case 'statement':
      return {
        detail: `Most of that time is spent in the statement '${statement}', while others are fast.`,
        remedy:
          'Run the slow statement with EXPLAIN ANALYZE, to see whether it lacks an index or waits for a lock.',
      }
    case 'only_statement':
      return {
        detail: `That time is spent in the statement '${statement}'. The traces have no other statement to compare it with.`,
        remedy: 'Run that statement with EXPLAIN ANALYZE, and compare it with a trivial one.',
      }
    case 'all_statements':
      return {
        detail: 'Different statements are slow alike, so they wait for something that they share.',
        remedy: `See who else uses that server, or the pooler in front of it. For the nodes' own database, ${commands.workShow({ kind: 'database', name: OWN_DATABASE, by: 'program' })} lists them.`,
      }
    case 'answer':
      return {
        detail:
          'That time is spent waiting for its answers, and not in name lookups or connecting.',
        remedy: `Look at the server ${server} itself, or ask those who run it.`,
      }
    default:
      return undefined
  }
}

/** A phase that has not ended has taken the rest of the request's time. */
function phaseMs({ connection = {}, ms }: TimedRequest, phase: (typeof CONNECTION_PHASES)[number]) {
  const ended = sumOf(CONNECTION_PHASES, (name) => connection[name] ?? 0)
  return Math.min(ms, connection[phase] === null ? ms - ended : (connection[phase] ?? 0))
}

function isConnecting(request: TimedRequest): boolean {
  return 2 * sumOf(CONNECTION_PHASES, (name) => phaseMs(request, name)) > request.ms
}

function sumOf<T>(all: readonly T[], amountOf: (one: T) => number): number {
  return all.reduce((sum, one) => sum + amountOf(one), 0)
}

/**
 * The refusal ledger answers the question "why was this refused, and since when?".
 *
 * Any component that refuses something (a call that no node can serve, an untrusted route, a
 * rejected peer) records it here with a kind, a subject and a reason. Identical refusals are
 * counted, not listed, so a client that fails a thousand times per second leaves one record. When
 * the ledger is full, the least recently updated record is evicted.
 */
import { type Clock, copiedText } from '../base/index.ts'
import { ASKED_TIMES } from './doctor/thresholds.ts'

export type RefusalKind =
  /**
   * A command for which no function was found, or that could not be forwarded. The subject is the
   * function.
   */
  | 'call'
  /** A rejected route announcement. The subject is the destination cluster. */
  | 'announcement'
  /** A message for a cluster that could not be forwarded. The subject is the cluster. */
  | 'route'
  /**
   * A node that was rejected as a peer. The subject is its cluster if the rule concerns clusters,
   * and otherwise its node id.
   */
  | 'peer'
  /** A failed dial. The subject is the URL. */
  | 'dial'
  /** A connection that was rejected before it was established. The subject is its address. */
  | 'connection'
  /** A request from another cluster that was not served. The subject is the function. */
  | 'admission'
  /**
   * A call that another node refused. The subject is the function and the called node, and the
   * detail says which node refused.
   */
  | 'remote_call'
  /** A message that was refused, lacks its queue, or is not answered. The subject is the queue. */
  | 'send'
  /** Announcements that a setting keeps from their readers. The subject is the other node. */
  | 'sync'
  /** Like `route`, for the questions that nodes ask each other by themselves. */
  | 'own_route'
  /** A rejected publication. The subject is the topic. */
  | 'publication'
  /** A publication that a subscriber has missed. The subject is the subscriber's pattern. */
  | 'delivery'
  /**
   * A catalog entry that the operator's rules rejected. The subject is the function if there is
   * one, and otherwise the node.
   */
  | 'catalog'
  /**
   * A discovery result that was hidden, or a discovery command that was refused. The subject is the
   * namespace if there is one, and otherwise the command.
   */
  | 'discovery'
  /** A connection that was closed because it did not read its data. The subject is the reader. */
  | 'slow_consumer'
  /**
   * A command that was still running at its request's deadline. The subject is the function. The
   * facts of a node take these from the table of measurements.
   */
  | 'timeout'
  /**
   * Output that the node could not deliver. The reason is `log` or `alert`. For an alert, the
   * subject is the channel.
   */
  | 'output'

/**
 * The requirements of a refused call besides the function name. They are used to tell when the call
 * could be served.
 */
export interface WantedFunction {
  readonly version_constraint: string | null
  readonly resources: readonly string[]
  readonly function_id: string | null
  readonly target_cluster: string | null
}

/** What the doctor needs to know from the detail of a refusal. */
export interface RefusalParticulars {
  /**
   * The node that connected, that sent the route, that offers or offered the function, or whose
   * setting has refused the work.
   */
  readonly node?: string | undefined
  /** The name that this node gave itself. */
  readonly name?: string | undefined
  /** A more exact code than the reason. */
  readonly code?: string | undefined
  /** The cluster that a setting keeps out. */
  readonly cluster?: string | undefined
  /** The function or the latest topic, if the subject is not its name. */
  readonly work?: string | undefined
  /** The version that `node` offers. It is set together with `former_version`. */
  readonly version?: string | undefined
  /** The version that `former_node` had, if the call was refused because of its version. */
  readonly former_version?: string | undefined
  /** A node that would have served the call, and no longer offers such a function. */
  readonly former_node?: string | undefined
}

export interface Refusal {
  readonly kind: RefusalKind
  readonly subject: string
  readonly reason: string
  readonly count: number
  /** The time of the first refusal, in Unix seconds. */
  readonly first_at: number
  readonly last_at: number
  /**
   * The times of the last few refusals, in Unix seconds, oldest first. Unlike `count`, they show
   * the recent frequency.
   */
  readonly latest_at: readonly number[]
  /** The detail of the latest refusal. It may be empty. */
  readonly detail: string
  readonly particulars?: RefusalParticulars
  /**
   * The requirements of the latest refused call. Set only if functions with that name are known.
   */
  readonly wanted?: WantedFunction
  /**
   * Since when all calls refused for this reason have had exactly these requirements, in Unix
   * seconds.
   */
  readonly wanted_since?: number
  /** The recent callers of a refused call, as far as they are known. */
  readonly callers?: readonly string[]
}

export interface RefusalLedgerSnapshot {
  readonly kept: number
  readonly max: number
  readonly recorded_total: number
  /** The number of records that were evicted. */
  readonly forgotten_total: number
}

export interface RefusalLedger {
  /** Records a refusal in constant time. */
  record(
    kind: RefusalKind,
    subject: string,
    reason: string,
    detail?: string,
    wanted?: WantedFunction,
    particulars?: RefusalParticulars,
  ): void
  /** Removes a record whose cause is known to be over. */
  forget?(kind: RefusalKind, subject: string, reason: string): void
  /** Returns the records for one subject, newest first. */
  of(kind: RefusalKind, subject: string): Refusal[]
  /**
   * Returns the records, newest first.
   * @param max The maximum number to return.
   */
  list(max?: number): Refusal[]
  snapshot(): RefusalLedgerSnapshot
}

export interface RefusalLedgerOptions {
  /** Maximum number of records. */
  readonly max: number
}

/** Maximum length of each stored text. Subjects and details may come from a peer. */
const TEXT_MAX = 300
/** Maximum number of strings in a call's requirements, including its resources. */
const WANTED_TEXTS_MAX = 32

export function createRefusalLedger(
  clock: Pick<Clock, 'wall'>,
  { max }: RefusalLedgerOptions,
): RefusalLedger {
  /** The records, least recently updated first. */
  const records = new Map<string, Refusal>()
  let recorded = 0
  let forgotten = 0

  return {
    record(kind, givenSubject, reason, detail = '', wanted = undefined, particulars = undefined) {
      const subject = copiedText(givenSubject, TEXT_MAX)
      const key = keyOf(kind, subject, reason)
      const now = clock.wall()
      const known = records.get(key)
      recorded++
      records.delete(key)
      records.set(key, {
        kind,
        subject,
        reason,
        count: (known?.count ?? 0) + 1,
        first_at: known?.first_at ?? now,
        last_at: now,
        latest_at: [...(known?.latest_at ?? []), now].slice(-ASKED_TIMES),
        detail: copiedText(detail, TEXT_MAX),
        ...(particulars && { particulars: keptParticulars(particulars) }),
        ...(wanted !== undefined &&
          isShort(wanted) && {
            wanted: keptWanted(wanted),
            wanted_since: wantedSince(known ?? {}, wanted) ?? now,
          }),
      })
      if (records.size <= max) return
      records.delete(records.keys().next().value as string)
      forgotten++
    },
    forget: (kind, subject, reason) =>
      void records.delete(keyOf(kind, subject.slice(0, TEXT_MAX), reason)),
    of: (kind, subject) =>
      latestFirst(records).filter(
        (record) => record.kind === kind && record.subject === subject.slice(0, TEXT_MAX),
      ),
    list: (limit = max) => latestFirst(records).slice(0, limit),
    snapshot: () => ({
      kept: records.size,
      max,
      recorded_total: recorded,
      forgotten_total: forgotten,
    }),
  }
}

/** Returns the subject under which refused calls of a function on a specific node are recorded. */
export function remoteCall(fun: string, nodeId: string): string {
  return `${fun} on ${nodeId}`
}

/**
 * Returns since when these requirements have been refused, or undefined if the latest refusal had
 * different ones.
 */
export function wantedSince(
  { wanted, wanted_since }: Pick<Refusal, 'wanted' | 'wanted_since'>,
  question: WantedFunction,
): number | undefined {
  if (wanted === undefined) return undefined
  const { function_id, resources, target_cluster, version_constraint } = question
  const isSame =
    wanted.version_constraint === version_constraint &&
    wanted.function_id === function_id &&
    wanted.target_cluster === target_cluster &&
    wanted.resources.length === resources.length &&
    wanted.resources.every((resource, index) => resource === resources[index])
  return isSame ? wanted_since : undefined
}

/**
 * Returns whether the requirements are small enough to store. They can be of any length, and
 * truncating a constraint would change its meaning.
 */
function isShort({
  function_id,
  resources,
  target_cluster,
  version_constraint,
}: WantedFunction): boolean {
  const texts = [version_constraint ?? '', function_id ?? '', target_cluster ?? '', ...resources]
  return texts.length <= WANTED_TEXTS_MAX && texts.every(({ length }) => length <= TEXT_MAX)
}

function keptWanted({
  function_id,
  resources,
  target_cluster,
  version_constraint,
}: WantedFunction): WantedFunction {
  const kept = (text: string | null): string | null => (text === null ? null : copiedText(text))
  return {
    version_constraint: kept(version_constraint),
    resources: resources.map((resource) => copiedText(resource)),
    function_id: kept(function_id),
    target_cluster: kept(target_cluster),
  }
}

function keptParticulars(given: RefusalParticulars): RefusalParticulars {
  const texts = Object.entries(given).filter(([, text]) => text !== undefined && text !== '')
  return Object.fromEntries(texts.map(([name, text]) => [name, copiedText(text, TEXT_MAX)]))
}

function keyOf(kind: RefusalKind, subject: string, reason: string): string {
  return `${kind}\n${reason}\n${subject}`
}

function latestFirst(records: ReadonlyMap<string, Refusal>): Refusal[] {
  return [...records.values()].reverse()
}

/**
 * Handles the messages that other clusters publish about caches. Each node that receives such a
 * message removes the entries it invalidates, or stores the entry it replicates to this cluster.
 * Coordination messages (warming, migration, checks) are only logged, because nodes fetch entries
 * when they are read and compare them on their own.
 */

import type { FabricHost } from '../../../cluster/contract/index.ts'
import { type Env, type LogScope, printable } from '../../../core/base/index.ts'
import { logOncePer, type OncePer } from '../../../core/telemetry/index.ts'
import { FrameError, type Message, parseJson, sliceAt } from '../../../core/wire/index.ts'
import type { Copies } from '../copies/copies.ts'
import { CacheInputError } from '../errors.ts'
import type { Replication } from '../fabric/replication.ts'
import { type CacheKeyInit, cacheKeyOf, keyText } from '../keys.ts'
import { ALL_LEVELS, matchesEntry, ORDINARY } from '../levels.ts'
import type { Fetching } from '../loading/fetch.ts'
import { readReplicated } from './replicated.ts'

const COORDINATION = 'cache.coordination'
/** Options that send a change to no other node, because each node receives the message itself. */
const LOCAL_ONLY = { ...ORDINARY, cache_levels: [] }

export interface CacheTopicsDeps {
  readonly env: Pick<Env, 'clock' | 'log'>
  readonly clusterId: string
  readonly copies: Pick<Copies, 'drop' | 'keep'>
  readonly fetching: Pick<Fetching, 'invalidated'>
  readonly others: () => Pick<Replication, 'changed' | 'invalidated' | 'isOutdated'> | undefined
  /** Returns the fabric, or undefined before the node has started. */
  readonly fabric: () => Pick<FabricHost, 'allowsCluster'> | undefined
}

const LOGGED_EVERY_MS = 60_000

export class CacheTopics {
  /** The topic patterns of the messages that {@link receive} handles. */
  readonly patterns: readonly string[]
  readonly #deps: CacheTopicsDeps
  readonly #log: LogScope
  readonly #oncePer: OncePer
  /** The number of invalidation and replication messages that were applied or refused. */
  readonly #counts = { applied: 0, refused: 0 }
  /** The topic on which other clusters publish entries for this cluster to store. */
  readonly #replication: string

  constructor(deps: CacheTopicsDeps) {
    const { clusterId, env } = deps
    this.#deps = deps
    this.#log = env.log.scope('core.cache_pubsub')
    this.#oncePer = logOncePer({ clock: env.clock, intervalMs: LOGGED_EVERY_MS })
    this.#replication = `cache.replication.${clusterId}`
    this.patterns = ['cache.invalidation.#', `${COORDINATION}.#`, this.#replication]
  }

  async receive(message: Message): Promise<void> {
    const { text, topic } = message
    const payload = payloadOf(text)
    const { source_cluster: source } = payload
    if (source === this.#deps.clusterId) return
    if (topic === COORDINATION || topic.startsWith(`${COORDINATION}.`)) {
      if (this.#log.debugOn)
        this.#log.debug(`${shown(topic)} asks for nothing that this node does not do by itself`)
      return
    }
    if (typeof source !== 'string') return this.#refuse('it has no source_cluster')
    const cluster = `cluster ${shown(source)}`
    if (this.#deps.fabric()?.allowsCluster(source) !== true)
      return this.#refuse(`this node does not allow ${cluster}`)
    try {
      await (topic === this.#replication
        ? this.#replicate(cluster, payload, message)
        : this.#invalidate(cluster, payload))
      this.#counts.applied++
    } catch (error) {
      if (!(error instanceof CacheInputError || error instanceof FrameError)) throw error
      this.#refuse(`what ${cluster} sent is incomplete: ${error.message}`)
    }
  }

  snapshot() {
    return { ...this.#counts }
  }

  #refuse(why: string): void {
    this.#counts.refused++
    this.#oncePer.log(why, (more) =>
      this.#log.warn(`ignored a message about entries of the cache: ${why}${more}`),
    )
  }

  async #invalidate(cluster: string, { cache_key, pattern }: Payload): Promise<void> {
    const { copies, env, fetching, others } = this.#deps
    const subject =
      typeof pattern === 'string' && pattern !== ''
        ? pattern
        : keyText(cacheKeyOf(cache_key as CacheKeyInit | undefined))
    fetching.invalidated((key) => matchesEntry(subject, key))
    // Record the invalidation, so that no older copy comes back from another node.
    others()?.invalidated(subject, env.clock.wall(), LOCAL_ONLY)
    const removed = await copies.drop((copy) => matchesEntry(subject, copy.key), cluster)
    if (this.#log.debugOn)
      this.#log.debug(`${cluster} invalidated ${shown(subject)}: ${removed} entries were here`)
  }

  async #replicate(cluster: string, payload: Payload, message: Message): Promise<void> {
    const { copies, others } = this.#deps
    const copy = readReplicated(payload, message, cluster)
    const isOld = others()?.isOutdated(copy) === true
    const kept = isOld ? 'older' : await copies.keep(copy, ALL_LEVELS, cluster)
    if (kept === 'stored') others()?.changed(copy, LOCAL_ONLY)
    if (this.#log.debugOn)
      this.#log.debug(`${cluster} replicated ${shown(keyText(copy.key))}: ${kept}`)
  }
}

function shown(text: string): string {
  return printable(text, 100)
}

type Payload = Readonly<Record<string, unknown>>

function payloadOf(message: string): Payload {
  const payload = parseJson(sliceAt(message, ['payload']) ?? 'null')
  return typeof payload === 'object' && payload !== null ? (payload as Payload) : {}
}

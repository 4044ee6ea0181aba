/** Selects the node that coordinates the loading of a key, and sends requests to it. */

import type { FabricHost, SystemFunction } from '../../../cluster/contract/index.ts'
import type { Env } from '../../../core/base/index.ts'
import { type Call, forNodes, ownCall, ownCaller } from '../../../core/rpc/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { CACHE_KEY_VERSION_DEFAULT, type CacheKey } from '../../wire/index.ts'
import { keyText } from '../keys.ts'
import { nodesWith, rendezvous } from '../strong/rendezvous.ts'
import { ANSWER_MS, type LeaseQuestion, type Leases } from './leases.ts'
import {
  answerText,
  type LeaseAnswer,
  type Outcome,
  outcomeText,
  readAnswer,
  readOutcome,
} from './outcome.ts'

export type Coordinators = ReturnType<typeof createCoordinators>

export interface CoordinatorsDeps {
  readonly env: Pick<Env, 'clock' | 'random'>
  readonly clusterId: string
  readonly nodeId: () => string
  readonly leases: Leases
  /** Returns the fabric, or undefined before the node has started. */
  readonly fabric: () => Pick<FabricHost, 'callNode' | 'catalog' | 'nodeProblem'> | undefined
}

const LEASE_FUNCTION = 'cache_lease'
const LEASE_VERSION = '1.1.0'
const LEASE_END_FUNCTION = 'cache_lease_end'

/**
 * How long a node that did not respond is avoided. By then it is known whether the node is down.
 */
const AVOIDED_MS = 5_000
/** The time allowed for a network round trip. */
const ROUND_TRIP_MS = 5_000

export function createCoordinators(deps: CoordinatorsDeps) {
  const { clusterId, env, fabric, leases, nodeId } = deps
  const { clock } = env
  /** The nodes that did not respond, with the time until which each is avoided. */
  const avoided = new Map<string, number>()
  const caller = ownCaller(clusterId)

  const isAvoided = (id: string): boolean =>
    clock.monotonic() < (avoided.get(id) ?? Number.NEGATIVE_INFINITY)

  /** Calls a function on another node. Returns undefined if there is no usable reply. */
  async function call(
    target: string,
    fun: string,
    args: readonly unknown[],
    timeoutMs: number,
  ): Promise<string | undefined> {
    const joined = fabric()
    const entry = joined?.catalog.functionsNamed(fun).find(({ node_id }) => node_id === target)
    if (joined === undefined || entry === undefined) return undefined
    let answer: unknown
    try {
      answer = await joined.callNode(entry, { args }, ownCall(env, caller, fun, timeoutMs))
    } catch {
      // The node is down or too slow.
    }
    const text = answer instanceof RawJson ? answer.parse() : answer
    // A reply that is not a string means that a node along the route failed.
    if (typeof text === 'string') return text
    for (const id of avoided.keys()) if (!isAvoided(id)) avoided.delete(id)
    avoided.set(target, clock.monotonic() + AVOIDED_MS)
    return undefined
  }

  return {
    /** Returns the node that coordinates a key, or undefined if all candidates have been tried. */
    of(text: string, tried: ReadonlySet<string>): string | undefined {
      const nodes = nodesWith(LEASE_FUNCTION, nodeId(), clusterId, fabric())
      for (const id of avoided.keys()) if (isAvoided(id)) nodes.delete(id)
      return rendezvous(text, nodes.difference(tried))
    },

    /**
     * Asks a coordinator for a lease or a value. Returns undefined if the node cannot be reached or
     * does not reply.
     */
    async ask(target: string, question: LeaseQuestion): Promise<LeaseAnswer | undefined> {
      if (target === nodeId()) return leases.ask(question).catch(() => undefined)
      const { asker, changedAt, freshness, key } = question
      const { missSeconds, staleSeconds, ttlSeconds } = freshness
      const name = [key.namespace, key.identifier, key.version]
      const args = [...name, asker, ttlSeconds, staleSeconds, missSeconds, changedAt]
      const text = await call(target, LEASE_FUNCTION, args, ANSWER_MS + ROUND_TRIP_MS)
      return text === undefined ? undefined : readAnswer(text, target, clock)
    },

    /** Reports the outcome of a load. */
    async end(target: string, key: CacheKey, lease: string, outcome: Outcome): Promise<void> {
      if (target === nodeId()) leases.end(keyText(key), lease, outcome)
      else
        await call(
          target,
          LEASE_END_FUNCTION,
          [key.namespace, key.identifier, key.version, lease, outcomeText(outcome, clock)],
          ROUND_TRIP_MS,
        )
    },
  }
}

export interface LeaseFunctionsDeps {
  readonly env: Pick<Env, 'clock'>
  readonly leases: Leases
  /** Returns whether a connection belongs to another node. */
  isNode(connectionId: string): boolean
  /** Stores a copy that another node loaded. */
  keep(outcome: Outcome, from: string): Promise<void>
}

/** Returns the RPC functions through which other nodes use this node's leases. */
export function leaseFunctions({
  env: { clock },
  isNode,
  keep,
  leases,
}: LeaseFunctionsDeps): SystemFunction[] {
  const authorize = forNodes(isNode)
  const key = {
    namespace: 'str',
    identifier: 'str',
    version: { type: 'str', default: CACHE_KEY_VERSION_DEFAULT },
  } as const
  return [
    {
      name: LEASE_FUNCTION,
      async run(
        call: Call,
        namespace: string,
        identifier: string,
        version: string,
        asker: string,
        ttlSeconds: number | null,
        staleSeconds: number,
        missSeconds: number,
        changedAt: number,
      ): Promise<string> {
        const freshness = { ttlSeconds, staleSeconds, missSeconds }
        return answerText(
          await leases.ask(
            { key: { namespace, identifier, version, tags: [] }, asker, freshness, changedAt },
            call.signal,
          ),
          clock,
        )
      },
      options: {
        version: LEASE_VERSION,
        authorize,
        withCall: true,
        params: {
          ...key,
          asker: 'str',
          ttl_seconds: 'float | None',
          stale_seconds: 'float',
          miss_seconds: 'float',
          changed_at: 'float',
        },
        returns: 'str',
        doc: {
          summary: 'For other nodes: who loads an entry that no cache has, or what was loaded.',
        },
      },
    },
    {
      name: LEASE_END_FUNCTION,
      async run(
        call: Call,
        namespace: string,
        identifier: string,
        version: string,
        lease: string,
        text: string,
      ): Promise<string> {
        const outcome = readOutcome(text, call.caller.connectionId, clock)
        if (outcome === undefined) return 'unreadable'
        await keep(outcome, call.caller.connectionId)
        leases.end(keyText({ namespace, identifier, version }), lease, outcome)
        return 'ended'
      },
      options: {
        authorize,
        withCall: true,
        params: { ...key, lease: 'str', outcome: 'str' },
        returns: 'str',
        doc: { summary: 'For other nodes: the outcome of a load.' },
      },
    },
  ]
}

/**
 * Decides whether the history of an ended lifetime is still part of the answers.
 *
 * Each node records its start as a change, and changes go wherever the measurements go: into the
 * storage, to an heir, or into the archive in PostgreSQL. So a history is kept if a node that
 * answers has its start.
 */
import { givenName } from '../../../core/telemetry/index.ts'
import type { WorkChange } from '../../../core/wire/index.ts'
import { HANDED_CHANGES_MAX, isNodeStart } from '../work/own-work.ts'
import type { Lifetime } from './lifetimes.ts'

/** What the nodes of one cluster have answered. */
export interface HeldChanges {
  readonly since: number
  /** Has one list for each node. */
  readonly lists: readonly (readonly WorkChange[])[]
  /** Whether a node that may hold histories has not been read. */
  readonly isPartial: boolean
}

/** A node records its start within this time after it has been created. */
const STARTING_SECONDS = 600

/** @param lifetimes The ended lifetimes of one cluster, and those of its nodes that answer. */
export function keptHistories(lifetimes: readonly Lifetime[], held: HeldChanges): Set<Lifetime> {
  const starts = held.lists.flat().filter(isNodeStart)
  const unclaimed = Map.groupBy(
    starts.sort((a, b) => a.at - b.at),
    ({ labels }) => givenName(labels.node ?? ''),
  )
  // Nodes can share a name, so each start counts once, and running nodes take theirs first.
  const claimants = lifetimes
    .filter(({ since }) => since >= held.since)
    .sort((a, b) => Number(!b.end) - Number(!a.end) || b.since - a.since)
  const kept = new Set<Lifetime>()
  for (const one of claimants) {
    const named = unclaimed.get(givenName(one.name)) ?? []
    const index = named.findIndex(({ at }) => at > one.since - 0.01)
    if ((named[index]?.at ?? Number.POSITIVE_INFINITY) > one.since + STARTING_SECONDS) continue
    named.splice(index, 1)
    kept.add(one)
  }
  // A start can expire, or be pushed out by later changes, while its measurements remain.
  const mayLackStarts =
    held.isPartial || held.lists.some(({ length }) => length >= HANDED_CHANGES_MAX)
  const running = lifetimes.filter(({ end }) => !end)
  for (const one of lifetimes)
    if ((mayLackStarts || one.since < held.since) && isUsuallyKept(one, running)) kept.add(one)
  return kept
}

function isUsuallyKept({ end, historyIn, name }: Lifetime, running: readonly Lifetime[]): boolean {
  switch (historyIn) {
    case 'database':
      return running.some((one) => one.historyIn === 'database')
    case 'disk':
      return running.some((one) => one.name === name && one.historyIn === 'disk')
    case 'memory':
      return end?.how === 'stopped' && running.length > 0
  }
}

/**
 * Writes the node's answers and events into the dashboard's copy of the fabric.
 *
 * An event names only what has changed, so a copy that has missed one stays wrong until it is read
 * again. The copy therefore counts as stale until a read that began after the loss has succeeded.
 * While the dashboard is paused, events are buffered and answers are discarded.
 */
import { batch, signal } from '@preact/signals'
import type { ManagementAnswer } from '../../../src/core/wire/monitoring/management-answers.ts'
import type { ManagementEvent } from '../../../src/core/wire/monitoring/management-events.ts'
import { ask } from './api.ts'
import {
  clusters,
  edges,
  health,
  problems,
  removeNodes,
  replaceNodes,
  updateNodes,
  updateNumbers,
  updateProblem,
} from './fabric.ts'

export const isPaused = signal(false)

const BUFFERED_MAX = 5_000

let isStale = true
let reading: Promise<void> | undefined
/** The events that have arrived during the pause. */
let buffered: ManagementEvent[] = []
/** For each read in progress, the events that have been applied since it began. */
const overtaking = new Set<ManagementEvent[]>()

/** Reads everything again, because events may have been lost. */
export function reload(): Promise<void> {
  isStale = true
  return catchUp()
}

/** Reads everything if the copy is stale. One read runs at a time, so the newest is stored last. */
export function catchUp(): Promise<void> {
  reading ??= readWhileStale().finally(() => {
    reading = undefined
  })
  return reading
}

/** Reads the clusters and the problems, or everything if the copy is stale. */
export async function refresh(): Promise<void> {
  await (isStale ? catchUp() : storeAnswer(askSummary(), storeSummary))
}

export function receive(event: ManagementEvent): void {
  if (!isPaused.value) apply(event)
  else if (buffered.push(event) > BUFFERED_MAX) {
    buffered = []
    isStale = true
  }
}

/** Ends the pause, and applies the events that arrived during it. */
export function resume(): Promise<void> {
  isPaused.value = false
  batch(() => buffered.splice(0).forEach(apply))
  return catchUp()
}

async function readWhileStale(): Promise<void> {
  while (isStale && !isPaused.value) {
    isStale = false
    let isStored = false
    try {
      const nodes = ask('/nodes?as=columns', { query: { limit: 10_000 } })
      isStored = await storeAnswer(Promise.all([nodes, askSummary()]), ([{ columns }, summary]) => {
        replaceNodes(columns)
        storeSummary(summary)
      })
    } finally {
      isStale ||= !isStored
    }
  }
}

/**
 * Stores an answer, and returns false if the dashboard is paused. Events that overtook the answer
 * may be newer than it, so they are applied again. If they are older, the events that correct them
 * are on their way.
 */
async function storeAnswer<T>(asked: Promise<T>, store: (answer: T) => void): Promise<boolean> {
  const events: ManagementEvent[] = []
  overtaking.add(events)
  const answer = await asked.finally(() => overtaking.delete(events))
  if (isPaused.value) return false
  batch(() => {
    store(answer)
    events.forEach(storeEvent)
  })
  return true
}

type Summary = readonly [ManagementAnswer<'/topology'>, ManagementAnswer<'/problems'>]

function askSummary(): Promise<Summary> {
  return Promise.all([
    ask('/topology', { query: { level: 'cluster', limit: 1000 } }),
    ask('/problems', { query: { limit: 1000 } }),
  ])
}

function storeSummary([topology, wrong]: Summary): void {
  clusters.value = topology.clusters
  edges.value = topology.edges
  health.value = wrong.health
  problems.value = wrong.problems
}

function apply(event: ManagementEvent): void {
  for (const events of overtaking) events.push(event)
  batch(() => storeEvent(event))
}

function storeEvent(event: ManagementEvent): void {
  switch (event.type) {
    case 'problem':
      updateProblem(event.payload.problem)
      health.value = event.payload.health
      return
    case 'nodes':
      return updateNodes(event.payload.nodes)
    case 'nodes_removed':
      return removeNodes(event.payload.node_ids)
    case 'numbers':
      return updateNumbers(event.payload.columns)
    default:
      return
  }
}

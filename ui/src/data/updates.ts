/**
 * Writes the node's answers and events into the dashboard's copy of the fabric.
 *
 * An event names only what has changed, so a copy that has missed one stays wrong until it is read
 * again. The copy therefore counts as stale until a read that began after the loss has succeeded.
 * While the dashboard is paused, events are buffered and answers are discarded.
 */
import { batch, computed, signal } from '@preact/signals'
import type { ManagementEvent } from '../../../src/core/wire/monitoring/management-events.ts'
import { ask, Refusal } from './api.ts'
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

/** The events that have arrived during the pause. */
const buffered: ManagementEvent[] = []

interface Source<T> {
  /** What the part is called in messages. */
  readonly name: string
  read(): Promise<T>
  storeAnswer(answer: T): void
  /** It ignores the events about other parts. */
  storeEvent(event: ManagementEvent): void
}

/** A part of the copy that is read as a whole. One read runs at a time, so the newest is kept. */
class Part<T> {
  /** Says why the latest read has failed, if it has. */
  readonly failure = signal<string | undefined>()
  readonly #source: Source<T>
  #isStale = true
  #reading: Promise<void> | undefined
  /** The events that have been applied since the read in progress began. */
  #overtaking: ManagementEvent[] | undefined

  constructor(source: Source<T>) {
    this.#source = source
  }

  markStale(): void {
    this.#isStale = true
  }

  apply(event: ManagementEvent): void {
    this.#overtaking?.push(event)
    this.#source.storeEvent(event)
  }

  catchUp(): Promise<void> {
    this.#reading ??= this.#readWhileStale().finally(() => {
      this.#reading = undefined
    })
    return this.#reading
  }

  async #readWhileStale(): Promise<void> {
    while (this.#isStale && !isPaused.value) {
      this.#isStale = false
      const events: ManagementEvent[] = []
      this.#overtaking = events
      try {
        const answer = await this.#source.read()
        if (isPaused.value) this.#isStale = true
        else batch(() => this.#keep(answer, events))
      } catch (error) {
        this.#isStale = true
        if (!(error instanceof Refusal && error.isAboutAccess))
          this.failure.value = `Could not load the ${this.#source.name}: ${(error as Error).message}`
        throw error
      } finally {
        this.#overtaking = undefined
      }
    }
  }

  /**
   * Events that overtook the answer may be newer than it, so they are applied again. If they are
   * older, the events that correct them are on their way.
   */
  #keep(answer: T, events: readonly ManagementEvent[]): void {
    this.failure.value = undefined
    this.#source.storeAnswer(answer)
    for (const event of events) this.#source.storeEvent(event)
  }
}

const nodeList = new Part({
  name: 'nodes',
  read: () => ask('/nodes?as=columns', { query: { limit: 10_000 } }),
  storeAnswer: ({ columns }) => replaceNodes(columns),
  storeEvent(event) {
    if (event.type === 'nodes') updateNodes(event.payload.nodes)
    else if (event.type === 'nodes_removed') removeNodes(event.payload.node_ids)
    else if (event.type === 'numbers') updateNumbers(event.payload.columns)
  },
})
const summary = new Part({
  name: 'problems and clusters',
  read: () =>
    Promise.all([
      ask('/topology', { query: { level: 'cluster', limit: 1000 } }),
      ask('/problems', { query: { limit: 1000 } }),
    ]),
  storeAnswer([topology, wrong]) {
    clusters.value = topology.clusters
    edges.value = topology.edges
    health.value = wrong.health
    problems.value = wrong.problems
  },
  storeEvent(event) {
    if (event.type !== 'problem') return
    updateProblem(event.payload.problem)
    health.value = event.payload.health
  },
})
const PARTS = [nodeList, summary]

/** Says what could not be loaded, and why. */
export const loadFailure = computed(() => nodeList.failure.value ?? summary.failure.value)

/** Reads the parts that are stale. If a read fails, it rejects, and that part stays stale. */
export async function catchUp(): Promise<void> {
  await Promise.all(PARTS.map((part) => part.catchUp()))
}

/** Like {@link catchUp}, but reads everything, because events may have been lost. */
export function reload(): Promise<void> {
  nodeList.markStale()
  return refresh()
}

/** Like {@link catchUp}, but always reads the clusters and the problems. */
export function refresh(): Promise<void> {
  summary.markStale()
  return catchUp()
}

export function receive(event: ManagementEvent): void {
  if (!isPaused.value) apply(event)
  else if (buffered.push(event) > BUFFERED_MAX) {
    buffered.length = 0
    for (const part of PARTS) part.markStale()
  }
}

/** Ends the pause, and applies the events that arrived during it. */
export function resume(): Promise<void> {
  isPaused.value = false
  batch(() => buffered.splice(0).forEach(apply))
  return catchUp()
}

function apply(event: ManagementEvent): void {
  batch(() => {
    for (const part of PARTS) part.apply(event)
  })
}

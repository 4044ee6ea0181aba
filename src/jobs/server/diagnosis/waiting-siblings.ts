/**
 * Finds a child that waits for a signal in a borrowed slot, while its siblings wait for that slot.
 * If one of them is to send the signal, none can go on. The search for deadlocks cannot decide
 * that, because the sender is unknown, so an operator has to.
 */
import type { Clock } from '../../../core/base/index.ts'
import {
  type Examination,
  type FactsOf,
  factsOf,
  rule,
  shellCommand,
  subjects,
} from '../../../core/telemetry/index.ts'
import { workflowQueue } from '../../../core/wire/index.ts'
import type { OpenWait } from '../front/counts/open-work.ts'
import { type WaitSource, waitsForSignal } from '../front/jobs/signal-waits.ts'
import type { Queue } from '../front/queue.ts'

const { flag, listOf, optional, record, text, time } = factsOf

const waitingSibling = record({
  workflow: text,
  run: text,
  /** What the run itself waits for. That is a child, if the child waits for the signal. */
  reason: text,
  /** When the run was first seen in its siblings' way. */
  since: time,
  /** Whether the workflow has asked for strict turns, and so expects such waits. */
  is_chosen: flag,
})
type WaitingSibling = FactsOf<typeof waitingSibling>

export const waitingSiblingFacts = { waiting_siblings: optional(listOf(waitingSibling)) }

export interface WaitingSiblingFacts {
  readonly waiting_siblings?: readonly WaitingSibling[]
}

interface Look {
  /** In monotonic milliseconds. */
  readonly atMs: number
  readonly found: readonly WaitingSibling[]
  /** The one that has waited longest, if an earlier look has found it too. */
  readonly reported: WaitingSibling | undefined
}

/** Open work is read every ten seconds, and the siblings at every second time. */
const LOOK_MS = 15_000
/** Another replica may take over the looking. It then needs two looks to see the same. */
const KEPT_MS = 60_000
const EXAMINED_MAX = 20

export class WaitingSiblings {
  readonly #clock: Clock
  readonly #source: WaitSource
  readonly #looks = new Map<string, Look>()

  constructor(clock: Clock, source: WaitSource) {
    this.#clock = clock
    this.#source = source
  }

  /** Rejects if the storage fails. */
  async look(workflow: string, queue: Queue, waits: readonly OpenWait[]): Promise<void> {
    const hasLine = waits.some(({ wait }) => wait?.kind === 'slot')
    if (!hasLine || queue.config.strict_turns === false) return void this.#looks.delete(workflow)
    const atMs = this.#clock.monotonic()
    const before = this.#looks.get(workflow)
    if (before !== undefined && atMs - before.atMs < LOOK_MS) return
    const known = new Map(before?.found.map(({ run, since }) => [run, since]))
    const borrowers = await queue.jobs.slots.idleBorrowers()
    const found: WaitingSibling[] = []
    const knownFirst = (a: string, b: string) => Number(known.has(b)) - Number(known.has(a))
    for (const run of borrowers.toSorted(knownFirst).slice(0, EXAMINED_MAX)) {
      if (!(await waitsForSignal(this.#source, { queue_name: queue.name, job_id: run }))) continue
      const { reason = 'a signal' } = (await queue.jobs.stored(run))?.wait ?? {}
      const since = known.get(run) ?? this.#clock.wall()
      found.push({ workflow, run, reason, since, is_chosen: queue.config.strict_turns === true })
    }
    const [reported] = found.filter(({ run }) => known.has(run)).sort((a, b) => a.since - b.since)
    this.#looks.set(workflow, { atMs, found, reported })
  }

  facts(): WaitingSiblingFacts {
    for (const [workflow, { atMs }] of this.#looks)
      if (this.#clock.monotonic() - atMs > KEPT_MS) this.#looks.delete(workflow)
    const all = [...this.#looks.values()].flatMap(({ reported }) => reported ?? [])
    return all.length === 0 ? {} : { waiting_siblings: all }
  }
}

export const siblingWaits = rule({
  code: 'sibling_waits_for_signal',
  find: (exam: Examination<WaitingSiblingFacts>) =>
    exam.nodes.flatMap((by) => (by.waiting_siblings ?? []).map((one) => ({ ...one, by }))),
  severity: ({ is_chosen }) => (is_chosen ? 'info' : 'warning'),
  node: ({ by }) => by.node_id,
  namedRun: ({ run }) => run,
  place: ({ by }) => by.cluster_id,
  subject: ({ workflow }) => workflow,
  subjects: ({ by, workflow }) => [subjects.queue(by.cluster_id, workflowQueue(workflow))],
  since: ({ since }) => since,
  summary: ({ reason, run, workflow }) =>
    `Run ${run} of workflow '${workflow}' waits for ${reason}, while its siblings wait for its slot.`,
  remedy: () =>
    'If a sibling has to send the signal, give the workflow queue: { strictTurns: false }. If the signal comes from outside, set strictTurns: true to confirm that the siblings should wait.',
  command: ({ run, workflow }) => shellCommand(shellCommand('mpreg workflow show', workflow), run),
})

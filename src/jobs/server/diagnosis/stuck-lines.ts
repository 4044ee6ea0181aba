/**
 * Finds the keys whose line of runs grows while its head does not move, because the runs that have
 * the key's slots do not end. A line that only is long, such as a batch, is no problem.
 *
 * This is only a trigger. The sources of waits say who has the slot, and the chain of waits that
 * begins at the head of the line gives the problem its cause and its advice.
 */
import type { SystemHost } from '../../../cluster/contract/index.ts'
import { type Clock, counted } from '../../../core/base/index.ts'
import {
  duration,
  type Examination,
  type FactsOf,
  factsOf,
  faults,
  rule,
  shellCommand,
  subjects,
  waitIds,
} from '../../../core/telemetry/index.ts'
import { WAIT_FOR_STEP, workflowQueue } from '../../../core/wire/index.ts'
import type { WaitingLine } from '../front/jobs/slot-store.ts'
import type { Queue } from '../front/queue.ts'

const { listOf, number, optional, record, text, time } = factsOf

const stuckLine = record({
  workflow: text,
  key: text,
  count: number,
  /** When the first of the waiting runs began to wait. */
  since: time,
  /** The id of that run. */
  head: text,
  /**
   * The first run that has a slot, what it waits for, and the number of such runs. They
   * stand in for a chain that is missing or has found no cause.
   */
  holder: text,
  reason: text,
  holders: number,
  /** The kind of that run's wait, or `worker`. */
  wait_kind: text,
  /** The other keys of the workflow whose lines are stuck too. */
  other_keys: number,
})
type StuckLine = FactsOf<typeof stuckLine>

export const stuckLineFacts = { stuck_lines: optional(listOf(stuckLine)) }

export interface StuckLineFacts {
  readonly stuck_lines?: readonly StuckLine[]
}

/** What the looks at one line have shown. Times are monotonic milliseconds. */
interface Watched {
  readonly line: WaitingLine
  /** When its head was first seen, and when it was last seen to grow. */
  readonly headMs: number
  readonly grownMs: number
  /** How long the previous head stayed. */
  readonly turnMs: number
}

interface Look {
  readonly atMs: number
  readonly lines: ReadonlyMap<string, Watched>
  readonly stuck: StuckLine | undefined
}

/** Open work is read every ten seconds, and the lines at every second time. */
const LOOK_MS = 15_000
const STILL_MS = 55_000
/** A line that has been seen to move must stand still for this many of its turns. */
const STILL_TURNS = 3
/** Another replica may take over the looking. It then needs this long to see the same. */
const KEPT_MS = 90_000

type LinesHost = Pick<SystemHost, 'env' | 'nodeId' | 'work'>

export class StuckLines {
  readonly #clock: Clock
  readonly #host: LinesHost
  readonly #looks = new Map<string, Look>()

  constructor(host: LinesHost) {
    this.#clock = host.env.clock
    this.#host = host
  }

  /** Rejects if the storage fails. */
  async look(workflow: string, queue: Queue): Promise<void> {
    this.#forgetOld()
    const atMs = this.#clock.monotonic()
    const before = this.#looks.get(workflow)
    if (before !== undefined && atMs - before.atMs < LOOK_MS) return
    const found = queue.isPaused ? [] : await queue.jobs.slots.longLines()
    const watched = found.map((line) => watch(line, before?.lines.get(line.key), atMs))
    const [longest, ...others] = watched
      .filter((one) => isStuck(one, atMs))
      .sort((a, b) => b.line.count - a.line.count)
    const stuck = longest && (await this.#withHolder(queue, longest.line))
    this.#looks.set(workflow, {
      atMs,
      lines: new Map(watched.map((one) => [one.line.key, one])),
      stuck: stuck && { ...stuck, workflow, other_keys: others.length },
    })
  }

  facts(): StuckLineFacts {
    this.#forgetOld()
    const all = [...this.#looks.values()].flatMap(({ stuck }) => stuck ?? [])
    return all.length === 0 ? {} : { stuck_lines: all }
  }

  /** Returns undefined if the head waits for something else, such as the run that it replaces. */
  async #withHolder({ name }: Queue, { count, head, key }: WaitingLine) {
    const first = await this.#lookUp(waitIds.job(name, head))
    if (first?.wait?.kind !== 'slot') return undefined
    const since = this.#clock.wall() - first.wait.ms / 1000
    const [held] = first.heldBy
    const holding = held === undefined ? undefined : await this.#lookUp(held)
    if (holding?.job === undefined) return undefined
    const { job, wait } = holding
    const awaited = wait === undefined || IN_QUEUE.includes(wait.kind) ? ON_WORKER : wait
    const holder = { holder: job.id, reason: awaited.text, wait_kind: awaited.kind }
    return { key, count, head, since, ...holder, holders: first.heldBy.length }
  }

  /** Asks this node's sources of waits about a run. Returns undefined if the run has ended. */
  async #lookUp(id: string) {
    const { nodeId, work } = this.#host
    const facts = await work?.waits.read(nodeId(), { wanted: [id], with_shared: true })
    const run = facts?.activities.find((one) => one.id === id)
    if (run === undefined && facts?.is_partial) throw new Error(`${id} could not be read`)
    if (run === undefined || facts === undefined) return undefined
    const [wait] = run.waits
    const heldBy = facts.relays.flatMap((relay) => (relay.id === wait?.on ? relay.to : []))
    return { job: run.job, wait, heldBy }
  }

  #forgetOld(): void {
    for (const [workflow, { atMs }] of this.#looks)
      if (this.#clock.monotonic() - atMs > KEPT_MS) this.#looks.delete(workflow)
  }
}

function watch(line: WaitingLine, known: Watched | undefined, nowMs: number): Watched {
  if (known?.line.head === line.head)
    return { ...known, line, grownMs: line.count > known.line.count ? nowMs : known.grownMs }
  return { line, headMs: nowMs, grownMs: nowMs, turnMs: known ? nowMs - known.headMs : 0 }
}

/** The line must have grown late in its standstill, because a batch grows only at its beginning. */
function isStuck({ grownMs, headMs, turnMs }: Watched, nowMs: number): boolean {
  const patienceMs = Math.max(STILL_MS, STILL_TURNS * turnMs)
  return nowMs - headMs >= patienceMs && grownMs - headMs >= patienceMs / 2
}

const IN_QUEUE = ['consumer', 'turn']
const ON_WORKER = { kind: 'worker', text: `a worker or ${WAIT_FOR_STEP}` }

/** Whether the holder's wait ends only if the workers of its workflow make progress. */
function dependsOnWorkers({ wait_kind }: StuckLine): boolean {
  return wait_kind === ON_WORKER.kind || wait_kind === 'limit'
}

export const slotHeld = rule({
  code: 'slot_held',
  find: (exam: Examination<StuckLineFacts>) =>
    exam.nodes.flatMap((by) => (by.stuck_lines ?? []).map((line) => ({ ...line, by }))),
  severity: 'warning',
  node: ({ by }) => by.node_id,
  namedRun: ({ holder }) => holder,
  place: ({ by }) => by.cluster_id,
  subject: ({ workflow }) => workflow,
  subjects: ({ by, workflow }) => [subjects.queue(by.cluster_id, workflowQueue(workflow))],
  since: ({ since }) => since,
  summary: ({ by, count, holder, holders, key, other_keys, since, workflow }) =>
    [
      `${count} runs of workflow '${workflow}' wait for a slot of key '${key}', the oldest for ${duration(Math.max(0, by.wall_clock - since))}, and their line does not move${other_keys > 0 ? `, as with ${counted(other_keys, 'other key')}` : ''}.`,
      // A consequence is listed without its chain, so the summary itself names the holder.
      `Run ${holder} has ${holders === 1 ? 'the slot' : 'one of the slots'}.`,
    ].join(' '),
  // The end of the chain replaces this sentence and the remedy.
  unexplained: ({ reason }) => `It waits for ${reason}.`,
  remedy: (line) =>
    `Give that run what it waits for, or end it with ${commandFor('cancel', line)}. If such waits are normal, give them a timeoutMs, or raise maxOpenPerKey.`,
  command: (line) => commandFor('show', line),
  stuck: ({ head, workflow }) => ({ kind: 'run', name: workflow, id: head }),
  // Each waiting run loses one second in each second.
  work: ({ count, workflow }) => ({ kind: 'run', name: workflow, harm: count }),
  effects: (line) => [
    faults.awaited(line.reason),
    ...(dependsOnWorkers(line)
      ? [faults.consumersFailing(line.by.cluster_id, workflowQueue(line.workflow))]
      : []),
  ],
})

function commandFor(verb: string, { holder, workflow }: StuckLine): string {
  return shellCommand(shellCommand(`mpreg workflow ${verb}`, workflow), holder)
}

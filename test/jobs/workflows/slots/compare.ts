/**
 * Gives the same random operations to two nodes and to the model. After each one, all runs must
 * come to rest in the model's phases. A run that begins too early never returns to `held`.
 */
import * as fc from 'fast-check'
import { expect } from 'vitest'
import type { Node, RunContext } from '../../../../src/index.ts'
import { type OpenWorld, pause, type World } from '../generated/worlds.ts'
import { isOpen, type ModelRun, SlotModel, type Start } from './model.ts'

const QUEUE = 'workflow.call'
/** A run may be delivered to a crashed worker, and then waits for its visibility timeout. */
const PATIENCE_MS = 200_000
const WEIGHTS = {
  ...{ start: 9, detach: 8, repeat: 2, finish: 6, fail: 4, retry: 4, continue: 2, signal: 2 },
  ...{ cancel: 3, force: 2, clean: 5, limit: 3, purge: 1, restart: 1 },
}
type Kind = keyof typeof WEIGHTS

const operations = fc.record({
  kind: fc.constantFrom(
    ...Object.entries(WEIGHTS).flatMap(([kind, weight]) => Array<Kind>(weight).fill(kind as Kind)),
  ),
  choice: fc.nat(1_000),
  node: fc.nat(1),
  start: fc.record<Start>({
    fairKey: fc.constantFrom('north', 'north', 'north', 'süd "2"', undefined),
    replaceKey: fc.constantFrom('talk', 'talk', '"\\ \u0000', undefined, undefined, undefined),
    user: fc.constantFrom('ada', undefined, undefined),
    delaySeconds: fc.nat(9).map((draw) => (draw === 0 ? 86_400 : undefined)),
  }),
})
type Operation = typeof operations extends fc.Arbitrary<infer One> ? One : never

export async function checkSlots(open: OpenWorld, seed: number, numRuns = 80): Promise<void> {
  const world = await open(seed, false)
  try {
    const all = await fc.sample(fc.noBias(operations), { seed, numRuns })
    await world.settle(new Comparison(world).run(all, seed % 3 === 0 ? null : seed % 3))
  } finally {
    await world.close()
  }
}

class Comparison {
  readonly #world: World
  readonly #model = new SlotModel()
  readonly #story: string[] = []
  /** The runs that have yet to obey their latest command. */
  readonly #commanded = new Set<string>()
  readonly #cleaning = new Set<string>()
  readonly #parents = new Set<ModelRun>()
  /** The runs that have been seen in their final phase. */
  readonly #settled = new Set<ModelRun>()

  constructor(world: World) {
    this.#world = world
  }

  async run(all: readonly Operation[], limit: number | null): Promise<void> {
    await this.#world.meet()
    for (const index of [0, 1]) await this.#serve(index)
    await this.#setLimit(this.#node(0), limit)
    for (const operation of all) {
      this.#story.push(`${operation.kind} ${(await this.#apply(operation)) ?? ''}`)
      this.#model.advance()
      await this.#agree(this.#model.runs.filter((run) => !this.#settled.has(run)))
    }
  }

  #node(index: number): Node {
    return this.#world.node(index) as Node
  }

  #serve(index: number): Promise<void> {
    const options = { queue: { fairShare: true }, onError() {} } as const
    return this.#node(index).workflow('call', (run) => this.#call(run), options).ready
  }

  async #call(run: RunContext): Promise<unknown> {
    try {
      for (let round = 0; ; round++) {
        const command = await run.waitFor('do', { step: `wait-${round}` })
        if (typeof command === 'object')
          run.child(`child-${round}`, 'call', null, { ...command, detached: true }).catch(() => {})
        const obey = () => {
          if (this.#commanded.delete(run.id) && command === 'fail') throw new Error('as told')
        }
        await run.step(`obey-${round}`, obey, { retries: 0 })
        if (command === 'finish') return null
        // A parent continues too, so that its retry does not retry its failed children.
        if (command === 'continue' || typeof command === 'object') return run.continueAsNew(null)
      }
    } finally {
      if (run.isCancelled) {
        this.#cleaning.add(run.id)
        await run.shield((shielded) => shielded.waitFor('cleaned'))
      }
    }
  }

  async #setLimit(node: Node, maxOpenPerKey: number | null): Promise<void> {
    this.#model.limit = maxOpenPerKey
    await node.declareQueue(QUEUE, { maxOpenPerKey })
  }

  /** Returns the details for the story. */
  async #apply(operation: Operation): Promise<unknown> {
    const { choice, kind, node: index, start } = operation
    const { limit, runs } = this.#model
    const node = this.#node(index)
    switch (kind) {
      case 'start':
      case 'detach': {
        // Without a limit, a delayed run is an ordinary message.
        const isHeld = start.replaceKey ?? (limit && start.fairKey)
        const given = isHeld ? start : { ...start, delaySeconds: undefined }
        const options = { ...given, id: `r${runs.length}` }
        const begun = runs.filter(({ phase }) => phase === 'begun')
        const parent =
          kind === 'detach' && !start.replaceKey ? begun[choice % begun.length] : undefined
        const id = await (parent
          ? this.#detach(node, parent, options)
          : node.workflows.start('call', null, options).then((run) => run.id))
        runs.push({ id, start: given, wasHeld: Boolean(isHeld), phase: 'held', hasSteps: false })
        return `${id} ${JSON.stringify(given)}`
      }
      case 'limit':
        await this.#setLimit(node, [1, 2, 1, 3, null][choice % 5] ?? null)
        return this.#model.limit
      case 'purge':
        return this.#purge(node)
      case 'restart':
        await this.#world.restart(index)
        await this.#world.meet()
        return this.#serve(index)
      default:
        return this.#applyToRun(operation)
    }
  }

  /**
   * A purge spares the runs that a worker has. The end of a child wakes its parent a moment later,
   * when that may already seem to be at rest, so the purge is repeated for such a parent.
   */
  async #purge(node: Node): Promise<number> {
    const open = this.#model.runs.filter(isOpen)
    for (const run of open) run.phase = 'removed'
    const purged = await node.anywhere.queues.purge(QUEUE)
    const parents = open.filter((run) => this.#parents.has(run))
    await this.#agree(open.filter((run) => !this.#parents.has(run)))
    await this.#agree(parents, () => node.anywhere.queues.purge(QUEUE))
    return purged
  }

  /** Returns the id of the child. */
  async #detach(node: Node, parent: ModelRun, options: Start & { id: string }): Promise<string> {
    this.#commanded.add(parent.id)
    this.#parents.add(parent)
    await node.workflows.get('call', parent.id).signal('do', options)
    return options.user ? `mpreg-user/${options.user}/${options.id}` : options.id
  }

  async #applyToRun({ choice, kind, node: index }: Operation): Promise<string | undefined> {
    const { workflows } = this.#node(index)
    const phases: Partial<Record<Kind, string>> = {
      finish: 'begun',
      fail: 'begun',
      continue: 'begun',
      retry: 'failed',
      clean: 'cleaning',
    }
    const fitting = this.#model.runs.filter((one) =>
      kind in phases ? one.phase === phases[kind] : kind === 'repeat' || isOpen(one),
    )
    const run = fitting[choice % fitting.length]
    if (run === undefined) return undefined
    const handle = workflows.get('call', run.id)
    switch (kind) {
      case 'repeat':
        await workflows.start('call', null, { ...run.start, id: run.id })
        break
      case 'signal':
        await handle.signal('unused', null)
        break
      case 'retry':
        this.#settled.delete(run)
        run.phase = 'held'
        await handle.retry()
        break
      case 'cancel':
        this.#model.cancel(run)
        await handle.cancel()
        break
      case 'force':
      case 'clean':
        run.phase = 'cancelled'
        await (kind === 'force'
          ? handle.cancel('now', { force: true })
          : handle.signal('cleaned', null))
        break
      default:
        if (kind !== 'continue') run.phase = kind === 'fail' ? 'failed' : 'completed'
        this.#commanded.add(run.id)
        await handle.signal('do', kind)
    }
    return run.id
  }

  async #agree(runs: readonly ModelRun[], retry?: () => Promise<unknown>): Promise<void> {
    const { env } = this.#world
    const expected = runs.map(({ id, phase }) => `${id} ${phase}`)
    const untilMs = env.clock.monotonic() + PATIENCE_MS
    let seen: string[]
    let looks = 0
    do {
      if (looks > 0) await retry?.()
      await pause(env, 5 * ++looks)
      seen = await Promise.all(runs.map(async ({ id }) => `${id} ${await this.#phaseOf(id)}`))
    } while (`${seen}` !== `${expected}` && env.clock.monotonic() < untilMs)
    expect(seen, this.#story.join('\n')).toEqual(expected)
    for (const run of runs) if (!isOpen(run)) this.#settled.add(run)
  }

  async #phaseOf(id: string): Promise<string | undefined> {
    if (this.#commanded.has(id)) return 'commanded'
    const isCleaning = this.#cleaning.has(id)
    const job = await this.#node(0).jobs.details(QUEUE, id)
    if (job?.state !== 'suspended') return job?.state
    if (job.slot_holders !== undefined) return 'held'
    if (job.steps.at(-1)?.state !== 'waiting') return 'between steps'
    return isCleaning ? 'cleaning' : 'begun'
  }
}

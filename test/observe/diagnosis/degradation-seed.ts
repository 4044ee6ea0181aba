/**
 * One generated degradation. A seed draws the kind of work, the measure, the scope, the size, and
 * whether an unrelated change happens nearby. A node that takes no part is read every second.
 */

import { type Client, connectWith } from '../../../src/client.ts'
import { createSeededRandom, type Random } from '../../../src/core/base/index.ts'
import type { Problem } from '../../../src/core/wire/index.ts'
import type { TestFabric } from '../../../src/testing.ts'
import { createFabric, simUrl } from '../../../src/tools/sim/index.ts'
import {
  DEGRADATIONS,
  type Kind,
  type Measure,
  type Scope,
  type Stage,
  type Where,
  WORKING_NODES,
  WORKLOADS,
} from './degraded-work.ts'

export interface DegradationPlan {
  readonly kind: Kind
  readonly measure: Measure
  readonly scope: Scope
  /** How many times worse it gets. Stopped and lost work is infinitely worse. */
  readonly size: number
  /** Operations per second. */
  readonly rate: number
  readonly usualMs: number
  readonly usualFailureShare: number
  readonly baselineSeconds: number
  readonly unrelated: 'none' | 'version' | 'release' | 'restart'
  /** When the unrelated change happens, relative to the degradation. */
  readonly unrelatedSeconds: number
}

export interface DegradationResult extends DegradationPlan {
  readonly seed: number
  /**
   * From the 30th affected operation or the 10th excess failure until the true subject stood first.
   * It is negative if that came earlier, and null if it never did.
   */
  readonly firstAfterSeconds: number | null
  /** What stood first in the end. */
  readonly summary: string | null
  readonly isScopeNamed: boolean
  readonly blamesUnrelatedChange: boolean
  /** Problems that were listed before the degradation began. */
  readonly early: readonly string[]
}

export const DEADLINE_SECONDS = 60
const OBSERVER = 3
/** The true subject must stay first for this long. */
const HELD_SECONDS = 10
/** A degradation that affects too few operations to start the clock counts as missed after this. */
const PATIENCE_SECONDS = 300
/** A function that never failed before is made to fail as if it had had this share. */
const FAILURE_SHARE = 0.02
const TRUE_CHANGES = /price\.quote 1\.1\.0 started|worker-1 r2 started/
const SCOPE_NAMES: Readonly<Record<Scope, RegExp>> = {
  all: /./,
  node: / n1\b/,
  version: /1\.1\.0|r2/,
  program: /admin|worker-1/,
}

function planOf(seed: number): DegradationPlan {
  const random = createSeededRandom(`degradation ${seed}`, () => 0)
  const anyOf = <T>(list: readonly T[]): T => random.pick(list) as T
  const between = (low: number, high: number): number => low * (high / low) ** random.next()
  const cases = Object.entries(DEGRADATIONS).flatMap(([kind, measures]) =>
    Object.entries(measures).flatMap(([measure, scopes]) =>
      scopes.map((scope) => ({ kind: kind as Kind, measure: measure as Measure, scope })),
    ),
  )
  const drawn = anyOf(cases)
  const isTotal = drawn.measure === 'stopped' || drawn.measure === 'lost'
  const isCostly = drawn.kind === 'lock' || drawn.kind === 'connection'
  return {
    ...drawn,
    size: isTotal ? Number.POSITIVE_INFINITY : between(2, drawn.measure === 'surged' ? 8 : 30),
    rate: isCostly ? between(1, 3) : between(2, 10),
    usualMs: between(8, 100),
    usualFailureShare: anyOf([0, FAILURE_SHARE]),
    baselineSeconds: 60 + random.int(31),
    unrelated: random.next() < 0.5 ? 'none' : anyOf(['version', 'release', 'restart'] as const),
    unrelatedSeconds: random.int(36) - 30,
  }
}

/** Applies the planned degradation to the operations, and counts those that it affects. */
class DegradingStage implements Stage {
  readonly fabric: TestFabric
  readonly random: Random
  readonly connect: Stage['connect']
  readonly #plan: DegradationPlan
  hasBegun = false
  affected = 0

  constructor(fabric: TestFabric, plan: DegradationPlan, connect: Stage['connect']) {
    this.fabric = fabric
    this.random = fabric.random('work')
    this.connect = connect
    this.#plan = plan
  }

  get hasEnough(): boolean {
    return this.affected >= (this.#plan.measure === 'failures' ? 10 : 30)
  }

  readonly factor = (measure: Measure, where: Where): number => {
    if (!this.#hits(measure, where)) return 1
    this.affected++
    return this.#plan.size
  }

  mayFail(where: Where): void {
    const { size, usualFailureShare } = this.#plan
    const draw = this.random.next()
    if (draw < usualFailureShare) throw new Error('the card was declined')
    if (!this.#hits('failures', where) || draw >= size * FAILURE_SHARE) return
    this.affected++
    throw new TypeError('cannot read the price')
  }

  work(node: number, where: Where): Promise<void> {
    const { fabric, random } = this
    // The sum of three uniform draws is close to normal, so the times are about lognormal.
    const spread = Math.exp(random.next() + random.next() + random.next() - 1.5)
    const ms = this.#plan.usualMs * spread * this.factor('time', where)
    return new Promise((resolve) => fabric.env(node).timers.after(ms, resolve))
  }

  /** Returns how many operations one of the two programs begins in half a second. */
  arrivals(program: number): number {
    const { rate, size } = this.#plan
    const isSurge = this.#hits('surged', { program })
    const limit = Math.exp((-rate / 4) * (isSurge ? size : 1))
    let count = 0
    for (let product = this.random.next(); product > limit; product *= this.random.next()) count++
    const isStop = this.#hits('stopped', { program })
    if (isSurge || isStop) this.affected += count
    return isStop ? 0 : count
  }

  #hits(measure: Measure, { isNewVersion = false, node, program }: Where): boolean {
    const scopes = { all: true, node: node === 1, program: program === 1, version: isNewVersion }
    return this.hasBegun && measure === this.#plan.measure && scopes[this.#plan.scope]
  }
}

async function startStage(seed: number, plan: DegradationPlan): Promise<DegradingStage> {
  const waiting: Partial<Parameters<typeof connectWith>[1]>[] = []
  const fabric = await createFabric<Client>(
    { connect: (dial, options) => connectWith(dial, { ...options, ...waiting.shift() }) },
    {
      nodes: 4,
      seed,
      monitored: true,
      network: { codecSample: 0 },
      settings: (index) => ({
        enableDefaultQueue: plan.kind === 'message' && index !== OBSERVER,
        enableDefaultCache: plan.kind === 'cache' && index !== OBSERVER,
        ...(plan.kind === 'lock' &&
          index === 0 && {
            coordinationMembers: [simUrl(0)],
            persistenceConfig: { mode: 'memory' },
          }),
      }),
    },
  )
  return new DegradingStage(fabric, plan, (node, program, release) => {
    waiting.push({ program: { program, pid: 1, host: 'host' }, release })
    return fabric.opening(node)
  })
}

/** None of these touches the degraded work, although the first two happen on its nodes. */
function changeUnrelated({ connect, fabric }: Stage, { unrelated }: DegradationPlan): unknown {
  if (unrelated === 'release') return connect(0, 'reports', 'r7')
  if (unrelated === 'restart')
    return fabric.stopping(OBSERVER).then(() => fabric.starting(OBSERVER))
  if (unrelated === 'none') return undefined
  for (const node of WORKING_NODES) {
    fabric.unregister(node, 'stock.of')
    fabric.register(node, 'stock.of', () => 1, { version: '2.0.0' })
  }
  return undefined
}

export async function runDegradation(seed: number): Promise<DegradationResult> {
  const plan = planOf(seed)
  const stage = await startStage(seed, plan)
  using fabric = stage.fabric
  for (const node of WORKING_NODES) fabric.register(node, 'stock.of', () => 1)
  await fabric.until(() => fabric.converged(), 20_000, 500)
  const workload = await WORKLOADS[plan.kind](stage)
  const bystander = await fabric.settle(stage.connect(2, 'storefront'))
  await fabric.advance(1_000 + stage.random.int(10_000))

  async function second(): Promise<readonly Problem[]> {
    bystander.call('stock.of').catch(() => {})
    for (let half = 0; half < 2; half++) {
      for (const program of [0, 1])
        for (let left = stage.arrivals(program); left > 0; left--)
          workload.operate(program).catch(() => {})
      await fabric.advance(500)
    }
    return fabric.problems(OBSERVER)
  }

  const early = new Map<string, string>()
  const said = new Set<string>()
  let first: Problem | undefined
  let enoughAt: number | undefined
  let firstAt: number | undefined
  for (let now = -plan.baselineSeconds; now < PATIENCE_SECONDS; now++) {
    if (now === plan.unrelatedSeconds) changeUnrelated(stage, plan)
    stage.hasBegun = now >= 0
    if (now === 0) void workload.begin?.(plan.scope, plan.measure)
    const problems = await second()
    for (const { id, summary } of problems) now < 0 ? early.set(id, summary) : said.add(summary)
    first = problems[0]
    if (stage.hasEnough) enoughAt ??= now
    firstAt = now >= 0 && first?.subject === workload.name ? (firstAt ?? now) : undefined
    const endAt =
      firstAt === undefined ? (enoughAt ?? now) + DEADLINE_SECONDS : firstAt + HELD_SECONDS
    if (now >= endAt) break
  }
  return {
    seed,
    ...plan,
    firstAfterSeconds: firstAt === undefined ? null : firstAt - (enoughAt ?? firstAt),
    summary: first?.summary ?? null,
    isScopeNamed: SCOPE_NAMES[plan.scope].test(first?.summary ?? ''),
    blamesUnrelatedChange: [...said].some(
      (one) => /after a change/.test(one) && !TRUE_CHANGES.test(one),
    ),
    early: [...early.values()],
  }
}

/**
 * Builds a chain of waits on simulated nodes, breaks its end, and reads the problem of the function
 * at its start. Every link is a function that waits, in its own way, for the function before it.
 */
import type { Problem } from '../../../../src/core/wire/index.ts'
import type { Node } from '../../../../src/index.ts'
import { createTestFabric } from '../../../../src/testing.ts'
import { simUrl } from '../../../../src/tools/sim/index.ts'
import type { Link } from './chain-link.ts'
import type { RealLinks } from './real-links.ts'

const never = () => new Promise<never>(() => {})
const resultOf = async (handle: Promise<{ result(): Promise<unknown> }>) => (await handle).result()

export function lockOn({ coordination }: Node, name: string) {
  return (coordination as NonNullable<typeof coordination>).lock(name)
}

export async function locked(node: Node, name: string, work: () => unknown = () => {}) {
  const lease = await lockOn(node, name)
  try {
    await work()
  } finally {
    await lease.release()
  }
}

/** Where work competes, a holder calls the inner link, and the victims only want their turn. */
const LINKS: Record<string, Link> = {
  call:
    ({ here, inner }) =>
    () =>
      inner(here),
  lock({ here, inner, name, repeat, there }) {
    there.register(`${name}-holder`, () => locked(there, name, () => inner(there)))
    repeat(() => there.call(`${name}-holder`))
    return () => locked(here, name)
  },
  consumer({ here, inner, name, repeat, there }) {
    const consume = () =>
      there.consume(name, async ({ payload }) => payload && inner(there), { concurrency: 1 })
    void there.declareQueue(name).then(consume)
    repeat(() => resultOf(there.submit(name, true)))
    return () => resultOf(here.submit(name, false))
  },
  slot({ here, inner, name, repeat, there }) {
    there.workflow(name, (run, holds) => run.step('work', () => holds && inner(there)), {
      queue: { maxOpenPerKey: 1 },
    })
    repeat(() => resultOf(there.workflows.start(name, true, { fairKey: 'tenant' })))
    return () => resultOf(here.workflows.start(name, false, { fairKey: 'tenant' }))
  },
  limit({ here, inner, name, repeat, there }) {
    const limit = { name, concurrency: 1 }
    there.workflow(`${name}-holder`, (run) => run.step('work', () => inner(there), { limit }))
    here.workflow(name, (run) => run.step('work', () => null, { limit }))
    repeat(() => resultOf(there.workflows.start(`${name}-holder`, null)))
    return () => resultOf(here.workflows.start(name, null))
  },
  child({ here, inner, name, there }) {
    there.workflow(`${name}-child`, (run) => run.step('work', () => inner(there)))
    here.workflow(name, (run) => run.child('child', `${name}-child`, null))
    return () => resultOf(here.workflows.start(name, null))
  },
}

/** Only the true end has the word "culprit" in its name. */
const ENDS: Record<string, Link> = {
  host:
    ({ here, isBroken }) =>
    () =>
      here.measure('culprit.test', () => isBroken() && never()),
  step({ here, isBroken, name, there }) {
    there.workflow(name, (run) => run.step('culprit', () => isBroken() && never()))
    return () => resultOf(here.workflows.start(name, null))
  },
  signal({ here, isBroken, name, there }) {
    there.workflow(name, (run, waits) => waits && run.waitFor('culprit'))
    return () => resultOf(here.workflows.start(name, isBroken()))
  },
  leak({ here, isBroken, name, repeat, there }) {
    there.register('culprit', async () => {
      const lease = await lockOn(there, name)
      if (!isBroken()) await lease.release()
    })
    let hasLeaked = false
    repeat(async () => {
      if (!hasLeaked) await there.call('culprit')
      hasLeaked = isBroken()
    })
    return () => locked(here, name)
  },
}

export interface ChainOutcome {
  readonly kinds: readonly string[]
  /** It is `false` if the problem gives another end as its cause. */
  readonly verdict: 'named' | 'missed' | 'false'
  readonly problem: Problem | undefined
}

const STEP_MS = 100

/** @param real Without it, the chain has only the waits that can be simulated. */
export async function runChain(seed: number, real?: RealLinks): Promise<ChainOutcome> {
  const nodes = 1 + (seed % 3)
  const fabric = await createTestFabric({
    ...{ nodes, seed, monitored: true },
    // The simulator counts real I/O as a fault.
    throwOnFault: real === undefined,
    settings: (index) => ({
      ...{ name: `app-${index}` },
      coordinationMembers: Array.from({ length: nodes }, (_, at) => simUrl(at)),
      persistenceConfig: { mode: 'memory' },
    }),
  })
  async function advance(ms: number) {
    for (let left = ms; left > 0; left -= STEP_MS) {
      await real?.io.settle(fabric.env(0).clock.wall())
      await fabric.advance(STEP_MS)
    }
  }
  try {
    for (let at = 0; real !== undefined && at < nodes; at++)
      await fabric.settle(real.io.measure(fabric.node(at), at))
    await fabric.until(() => fabric.converged(), 60_000)
    const random = fabric.random('chain')
    const pick = (from: object) => Object.keys(from)[random.int(Object.keys(from).length)] as string
    const anyNode = () => fabric.node(random.int(nodes))
    const ends = { ...ENDS, ...real?.ends }
    const links = { ...LINKS, ...real?.links }
    const kinds = [pick(ends), ...Array.from({ length: random.int(4) }, () => pick(links))]
    const names = [...['alpha', 'beta', 'gamma'].slice(0, kinds.length - 1), 'victim']
    const repeated: (() => Promise<unknown>)[] = []
    let isBroken = false
    for (const [at, kind] of kinds.entries()) {
      const here = anyNode()
      const work = ((ends[kind] ?? links[kind]) as Link)({
        ...{ here, there: anyNode(), name: `${names[at]}-${kind}`, isBroken: () => isBroken },
        inner: (node) => node.call(names[at - 1] as string),
        repeat: (again) => repeated.push(oneAtATime(again)),
      })
      here.register(names[at] as string, work)
    }
    const bystander = anyNode()
    bystander.register('bystander', () =>
      bystander.measure('other.test', () => isBroken && seed % 2 === 0 && never()),
    )
    await advance(10_000)
    const entry = fabric.node(0)
    const load = [...repeated, () => entry.call('victim'), () => entry.call('bystander')]
    fabric.env(0).timers.every(1_000, () => {
      for (const work of load) work().catch(() => {})
    })
    await advance(50_000)
    isBroken = true
    // Each timeout of a holder lets the victims through, so their problem may come and go.
    let problem: Problem | undefined
    for (let seconds = 0; seconds < 90; seconds += 5) {
      await advance(5_000)
      problem = fabric.problems(nodes - 1).find(isAboutVictim) ?? problem
    }
    return {
      kinds,
      problem,
      verdict: verdictOn(problem, kinds[0] === 'threads' ? 'thread pool' : 'culprit'),
    }
  } finally {
    fabric.close()
  }
}

function verdictOn(problem: Problem | undefined, end: string): ChainOutcome['verdict'] {
  if (problem?.waits?.is_cause && !problem.waits.subject.includes(end)) return 'false'
  return problem?.summary.includes(end) ? 'named' : 'missed'
}

function oneAtATime(work: () => Promise<unknown>): () => Promise<unknown> {
  let running: Promise<unknown> | undefined
  return () => {
    running ??= work().finally(() => {
      running = undefined
    })
    return running
  }
}

function isAboutVictim(problem: Problem): boolean {
  return [problem, ...problem.consequences].some(
    ({ code, subjects }) => code !== 'alert_active' && subjects.some(({ id }) => id === 'victim'),
  )
}

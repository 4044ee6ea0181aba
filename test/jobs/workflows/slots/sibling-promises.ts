/**
 * Tests how siblings share their parent's slot without strict turns, for every kind of queue
 * storage.
 */
import { expect, it, vi } from 'vitest'
import { createSeededRandom } from '../../../../src/core/base/index.ts'
import type { RunContext } from '../../../../src/index.ts'
import { define, sender, suspended, uniqueName } from '../flows.ts'

const NORTH = { fairKey: 'north' }
const until = (holds: () => unknown) => vi.waitUntil(holds, { timeout: 30_000, interval: 5 })
const detailsOf = (workflow: string, id: string) => sender.jobs.details(`workflow.${workflow}`, id)

async function isWaiting(workflow: string, id: string): Promise<boolean> {
  const details = await detailsOf(workflow, id)
  return details?.state === 'suspended' && Boolean(details.step_count)
}

type Roles = Record<string, (run: RunContext, name: string) => unknown>

/** Defines a workflow whose first run starts each of the children, with its role as its id. */
async function family(children: Roles, others: Roles = {}) {
  const name = uniqueName('family')
  const work = (run: RunContext, role: string) => {
    if (role === 'stranger') return role
    if (role !== 'parent') return { ...children, ...others }[role]?.(run, name)
    const all = Object.keys(children).map((id) => run.child(id, name, id, { ...NORTH, id }))
    return Promise.allSettled(all).then((ends) =>
      ends.map((end) => ('value' in end ? end.value : 'lost')),
    )
  }
  await define(work, { queue: { maxOpenPerKey: 1, strictTurns: false } }, name)
  const parent = await sender.workflows.start(name, 'parent', NORTH)
  return { name, parent, child: (id: string) => sender.workflows.get(name, id) }
}

/** Starts a child `a` that waits for the signal `go`, and a sibling `b` that is then in a step. */
async function yielded(a: (run: RunContext) => unknown) {
  const step = Promise.withResolvers<string>()
  const isWorking = Promise.withResolvers<void>()
  const work = () => {
    isWorking.resolve()
    return step.promise
  }
  const runs = await family({ a, b: (run) => run.step('work', work) })
  await isWorking.promise
  return { ...runs, endStep: () => step.resolve('b') }
}

const childOf = (run: RunContext, name: string, id: string) =>
  run.child(id, name, id, { ...NORTH, id })
const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms))

/** Asks a run once it is suspended, so that it has to get its turn back for the answer. */
async function ask(name: string, id: string, request: string): Promise<unknown> {
  await until(() => isWaiting(name, id))
  return sender.workflows.get(name, id).request(request, null, { timeoutMs: 30_000 })
}

/** In these tests, a sibling `first` yields, so that the others rest when they are suspended. */
export function lineagePromises(): void {
  const first = (run: RunContext) => run.waitFor('go')
  const ONCE = { retries: 0 }

  it('meet their deadline while a step of their child is stuck', async () => {
    let isStuck = false
    const { child, parent } = await family(
      {
        first,
        upper: async (run, name) => {
          const leaf = childOf(run, name, 'leaf')
          for (let at = 0; !(await run.step(`look ${at}`, () => isStuck)); at++)
            await run.sleep(`pause ${at}`, 150)
          return Promise.race([leaf, run.sleep('deadline', 300).then(() => 'late')])
        },
      },
      {
        leaf: (run) =>
          run.step('stuck', ({ signal }) => {
            isStuck = true
            return new Promise((resolve) => signal.addEventListener('abort', () => resolve(null)))
          }),
      },
    )
    await until(() => isStuck)
    await child('first').signal('go', 'first')
    expect(await parent.result()).toEqual(['first', 'late'])
  })

  it.each(['a child', 'a grandchild', 'an orphan', 'another workflow'])(
    'answer a step of %s again and again',
    async (way) => {
      const other = uniqueName('other')
      await define((run, name: string) => childOf(run, name, 'leaf'), {}, other)
      const begin = (run: RunContext, name: string) =>
        way === 'another workflow'
          ? run.child('middle', other, name)
          : childOf(run, name, way === 'a child' ? 'leaf' : 'middle')
      const askTwice = async (name: string) => {
        await sender.workflows.get(name, 'first').signal('go', 'first')
        if (way === 'an orphan') {
          await ask(name, 'middle', 'end')
          await sender.workflows.get(name, 'middle').result()
        }
        return [await ask(name, 'upper', 'one'), await ask(name, 'upper', 'two')]
      }
      const { child, parent } = await family(
        {
          first,
          upper: (run, name) =>
            Promise.all([begin(run, name), run.answer('one', () => 1), run.answer('two', () => 2)]),
        },
        {
          middle: (run, name) =>
            Promise.race([
              run.child('leaf', name, 'leaf', { ...NORTH, id: 'leaf', detached: true }),
              run.answer('end', () => null),
            ]),
          leaf: (run, name) => run.step('ask', () => askTwice(name), ONCE),
        },
      )
      await parent.result()
      expect(await child('leaf').result()).toEqual([1, 2])
    },
  )

  it('answer a step of an ancestor that has returned before them', async () => {
    const { child, name, parent } = await family(
      {
        first,
        upper: async (run, name) => {
          const asked = first(run).then(() => run.step('ask', () => ask(name, 'leaf', 'one'), ONCE))
          return (await Promise.all([asked, childOf(run, name, 'leaf')]))[0]
        },
      },
      { leaf: (run) => run.answer('one', () => 1) },
    )
    for (const id of ['leaf', 'upper']) await until(() => isWaiting(name, id))
    for (const id of ['upper', 'first']) await child(id).signal('go', id)
    expect(await parent.result()).toEqual(['first', 1])
  })

  it('return together with a descendant that was woken during the same step', async () => {
    const working = new Set<string>()
    const meet = async (run: RunContext, id: string) => {
      await run.waitFor('go')
      return run.step('meet', () => until(() => working.add(id).size === 2), ONCE)
    }
    const wakeBoth = async (name: string) => {
      for (const id of ['leaf', 'upper']) {
        await sender.workflows.get(name, id).signal('go', null)
        await until(async () => (await detailsOf(name, id))?.slot_holders)
      }
      return working.size
    }
    const { child, name, parent } = await family(
      {
        first: (run, name) => first(run).then(() => run.step('wake', () => wakeBoth(name), ONCE)),
        upper: (run, name) => Promise.all([childOf(run, name, 'leaf'), meet(run, 'upper')]),
      },
      { leaf: (run) => meet(run, 'leaf') },
    )
    await until(() => isWaiting(name, 'leaf'))
    await child('first').signal('go', null)
    expect(await parent.result()).toEqual([0, [true, true]])
  })

  it.each([1, 2, 3])('work beside no run of another branch, with seed %i', async (seed) => {
    const random = createSeededRandom(seed, () => 0)
    // The id of a run begins with the ids of its ancestors.
    const ids = ['a', 'aa', 'aaa', 'ab', 'b', 'ba', 'baa', 'bab', 'c']
    const working = new Set<string>()
    const clashes: string[] = []
    const answers = new Map<string, unknown>()
    const askers = ids.filter((id) => id.length > 1)
    const askedBy = new Map(
      askers.map((id) => [id, id.slice(0, random.sample([1, -1], 1)[0])] as const),
    )
    const work = async (id: string, act: () => Promise<unknown>) => {
      for (const other of working)
        if (!id.startsWith(other) && !other.startsWith(id)) clashes.push(`${id} and ${other}`)
      working.add(id)
      await act().finally(() => working.delete(id))
    }
    const roleOf = (id: string): Roles[string] => {
      const [timeoutMs = 0, sleepMs = 0] = random.sample([150, 200, 300, 450], 2)
      const asked = askedBy.get(id)
      return async (run, name) => {
        const request = async () =>
          asked &&
          answers.set(id, await sender.workflows.get(name, asked).request(`from ${id}`, null))
        await run.waitFor('never', { timeoutMs })
        await run.step('ask', () => work(id, request), ONCE)
        await Promise.all([
          ...ids.filter((one) => one.slice(0, -1) === id).map((one) => childOf(run, name, one)),
          ...askers
            .filter((one) => askedBy.get(one) === id)
            .map((one) => run.answer(`from ${one}`, () => id)),
          run.sleep('nap', sleepMs).then(() => run.step('work', () => work(id, () => pause(80)))),
        ])
        return id
      }
    }
    const rolesOf = (some: string[]) => Object.fromEntries(some.map((id) => [id, roleOf(id)]))
    const { parent } = await family(rolesOf(['a', 'b', 'c']), rolesOf(askers))
    expect(await parent.result()).toEqual(['a', 'b', 'c'])
    expect(answers).toEqual(askedBy)
    expect(clashes).toEqual([])
  })
}

export function siblingPromises(): void {
  it.each([
    { limit: 1, seed: 1 },
    { limit: 1, seed: 2 },
    { limit: 2, seed: 3 },
    { limit: 3, seed: 4 },
  ] as const)(
    'finish if they signal each other, and at most $limit work at once (seed $seed)',
    async ({ limit, seed }) => {
      const name = uniqueName('relay')
      const random = createSeededRandom(seed, () => 0)
      const ids = ['a', 'b', 'c', 'd', 'e', 'f']
      // A baton passes through all siblings twice, each time in another order.
      const route = [...random.sample(ids, 6), ...random.sample(ids, 6)]
      const holders: string[] = []
      let [working, most] = [0, 0]
      const pass = async (id: string, leg: number) => {
        most = Math.max(most, ++working)
        holders[leg] = id
        const next = route[leg + 1]
        try {
          if (next) await sender.workflows.get(name, next).signal(`leg ${leg + 1}`, null)
          // The next one has time to begin too early.
          await new Promise((resolve) => setTimeout(resolve, 20))
        } finally {
          working--
        }
      }
      const relay = async (run: RunContext, id: string | null) => {
        if (id === null)
          return Promise.all(ids.map((id) => run.child(id, name, id, { ...NORTH, id })))
        for (const [leg, holder] of route.entries()) {
          if (holder !== id) continue
          if (leg > 0) await run.waitFor(`leg ${leg}`, leg % 2 ? { timeoutMs: 3_600_000 } : {})
          await run.step(`pass ${leg}`, () => pass(id, leg), { retries: 100, retryDelayMs: 50 })
        }
        return id
      }
      await define(relay, { queue: { maxOpenPerKey: limit, strictTurns: false } }, name)
      expect(await (await sender.workflows.start(name, null, NORTH)).result()).toEqual(ids)
      expect(holders).toEqual(route)
      expect(most).toBeLessThanOrEqual(limit)
    },
  )

  it('wait for their turn after a signal, and keep other runs out of the slot', async () => {
    const { child, endStep, name, parent } = await yielded((run) => run.waitFor('go'))
    const stranger = await sender.workflows.start(name, 'stranger', NORTH)
    await child('a').signal('go', 'a')
    await until(async () => (await detailsOf(name, 'a'))?.slot_holders?.includes('b'))
    expect((await detailsOf(name, 'a'))?.wait_reason).toBe('a slot of its key')
    expect((await stranger.status()).state).toBe('suspended')
    endStep()
    expect([await parent.result(), await stranger.result()]).toEqual([['a', 'b'], 'stranger'])
  })

  it('get their turn back after a timeout', async () => {
    const { parent } = await family({
      a: async (run) => (await run.waitFor('never', { timeoutMs: 1_500 })) ?? 'a',
      b: () => 'b',
    })
    expect(await parent.result()).toEqual(['a', 'b'])
  })

  it.each(['itself', 'its child'])(
    'do not wait for a sibling that polls for their work in %s',
    async (place) => {
      let [isBuilt, polls] = [false, 0]
      const poll = async (run: RunContext) => {
        for (let at = 0; !(await run.step(`poll ${at}`, () => ++polls && isBuilt)); at++)
          await run.sleep(`pause ${at}`, 150)
        return 'deployed'
      }
      const { child, parent } = await family(
        {
          build: async (run) => {
            await run.waitFor('go')
            await run.sleep('compile', 150)
            return run.step('build', () => (isBuilt = true))
          },
          deploy: (run, name) =>
            place === 'itself' ? poll(run) : run.child('poll', name, 'poll', NORTH),
        },
        { poll },
      )
      await until(() => polls > 1)
      await child('build').signal('go', null)
      expect(await parent.result()).toEqual([true, 'deployed'])
    },
  )

  it('do not hold up an ancestor that has borrowed the slot before them', async () => {
    const leaf = (name: string) => sender.workflows.get(name, 'leaf')
    const { parent } = await family(
      {
        upper: async (run, name) => {
          const middle = run.child('middle', name, 'middle', NORTH)
          for (let at = 0; !(await run.step(`look ${at}`, () => isWaiting(name, 'leaf'))); at++)
            await run.sleep(`pause ${at}`, 150)
          await run.sleep('once more', 150)
          await run.step('send', () => leaf(name).signal('go', 'done'))
          return middle
        },
      },
      {
        middle: (run, name) => run.child('leaf', name, 'leaf', { ...NORTH, id: 'leaf' }),
        leaf: (run) => run.waitFor('go'),
      },
    )
    expect(await parent.result()).toEqual(['done'])
  })

  it.each([
    { way: 'a child', isResting: false },
    { way: 'a child', isResting: true },
    { way: 'two generations', isResting: false },
    { way: 'a child with a deadline', isResting: false },
    { way: 'a child beside a signal', isResting: false },
    { way: 'another workflow', isResting: false },
    { way: 'another workflow', isResting: true },
  ])('yield if they wait for a signal through $way ($isResting)', async ({ isResting, way }) => {
    const other = uniqueName('other')
    let [working, most] = [0, 0]
    const work = (run: RunContext, step: string, act = (): unknown => null) => {
      const once = async () => {
        most = Math.max(most, ++working)
        try {
          await act()
          await new Promise((resolve) => setTimeout(resolve, 30))
        } finally {
          working--
        }
      }
      return run.step(step, once, { retries: 1 })
    }
    const leaf = (run: RunContext) => run.waitFor('go')
    // The child of the other workflow needs the slot back for a child of its own.
    const stranger = async (run: RunContext, name: string) =>
      `${await leaf(run)} ${await run.child('late', name, 'late', NORTH)}`
    await define(stranger, {}, other)
    const ways: Roles = {
      'a child': (run, name) => childOf(run, name, 'leaf'),
      'two generations': (run, name) => childOf(run, name, 'middle'),
      'a child with a deadline': (run, name) =>
        Promise.race([childOf(run, name, 'leaf'), run.sleep('deadline', 3_600_000)]),
      'a child beside a signal': (run, name) =>
        Promise.race([childOf(run, name, 'leaf'), run.waitFor('never')]),
      'another workflow': (run, name) => run.child('leaf', other, name, { id: 'leaf' }),
    }
    const signal = (name: string, id: string) => sender.workflows.get(name, id).signal('go', id)
    const { parent } = await family(
      {
        ...(isResting && { first: leaf }),
        waiter: async (run, name) => {
          const result = await ways[way]?.(run, name)
          await work(run, 'afterwards')
          return result
        },
        signaller: async (run, name) => {
          await work(run, 'send', () => signal(way === 'another workflow' ? other : name, 'leaf'))
          if (isResting) await work(run, 'send first', () => signal(name, 'first'))
          await work(run, 'afterwards', () => new Promise((resolve) => setTimeout(resolve, 300)))
          return 'sent'
        },
      },
      {
        leaf,
        middle: (run, name) => childOf(run, name, 'leaf'),
        late: (run) => work(run, 'late').then(() => 'late'),
      },
    )
    const waited = way === 'another workflow' ? 'leaf late' : 'leaf'
    expect(await parent.result()).toEqual([...(isResting ? ['first'] : []), waited, 'sent'])
    expect(most).toBe(1)
  })

  it('lend the slot to a late child of theirs while a sibling sleeps', async () => {
    const other = uniqueName('other')
    let [isBuilt, polls] = [false, 0]
    const approve = async (run: RunContext, name: string) => {
      await run.waitFor('go')
      return run.child('build', name, 'build', NORTH)
    }
    await define(approve, {}, other)
    const { parent } = await family(
      {
        a: (run, name) => run.child('approval', other, name, { id: 'approval' }),
        b: async (run) => {
          for (let at = 0; !(await run.step(`poll ${at}`, () => ++polls && isBuilt)); at++)
            await run.sleep(`pause ${at}`, 150)
          return 'deployed'
        },
      },
      { build: (run) => run.step('build', () => (isBuilt = true)) },
    )
    await until(() => polls > 1)
    await sender.workflows.get(other, 'approval').signal('go', null)
    expect(await parent.result()).toEqual([true, 'deployed'])
  })

  it('keep their turn while a child of theirs only sleeps', async () => {
    const order: string[] = []
    const note = (run: RunContext, what: string) => run.step(what, () => order.push(what))
    const { parent } = await family(
      {
        a: (run, name) => run.child('nap', name, 'nap', NORTH).then(() => note(run, 'a')),
        b: (run) => note(run, 'b'),
      },
      { nap: (run) => run.sleep('nap', 5_000) },
    )
    await parent.result()
    expect(order).toEqual(['a', 'b'])
  })

  it('yield while they poll for a signal with short waits', async () => {
    const { parent } = await family({
      a: async (run) => {
        for (let at = 0; ; at++)
          if (await run.waitFor('go', { step: `${at}`, timeoutMs: 80 })) return 'a'
      },
      b: (run, name) => run.step('send', () => sender.workflows.get(name, 'a').signal('go', true)),
    })
    expect(await parent.result()).toEqual(['a', true])
  })

  it('yield although they have left a job behind', async () => {
    const queue = uniqueName('slow')
    await sender.declareQueue(queue)
    const { parent } = await family({
      a: (run) =>
        Promise.race([run.job('slow', queue, null, { detached: true }), run.waitFor('go')]),
      b: (run, name) => run.step('send', () => sender.workflows.get(name, 'a').signal('go', 'a')),
    })
    expect(await parent.result()).toEqual(['a', true])
  })

  it('clean up at once if they are cancelled while another has the turn', async () => {
    const { child, endStep, parent } = await yielded((run) => run.waitFor('go'))
    await child('a').cancel()
    await expect(child('a').result()).rejects.toMatchObject({ name: 'JobCancelledError' })
    endStep()
    expect(await parent.result()).toEqual(['lost', 'b'])
  })

  it('return to a slot whose latest run has adopted them', async () => {
    const { child, name, parent } = await family({
      lib: (run) => run.waitFor('go'),
      app: (run, name) => run.child('needs', name, 'lib', { ...NORTH, id: 'lib' }),
    })
    await until(async () => (await detailsOf(name, 'app'))?.step_count)
    await suspended(child('app'))
    await child('lib').signal('go', 'built')
    expect(await parent.result()).toEqual(['built', 'built'])
  })
}

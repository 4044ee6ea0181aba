import { Type } from 'typebox'
import { describe, expect, it, vi } from 'vitest'
import { actionsOn } from '../../../cluster/contract/index.ts'
import { createVirtualEnv, macroTurn } from '../../../core/base/index.ts'
import { StorageError } from '../../../core/storage/index.ts'
import type { AuditRecord, NodeRow } from '../../../core/wire/index.ts'
import type { Attempt } from '../../../observe/audit/index.ts'
import type { ManagementOrder } from '../../../observe/http-api/index.ts'
import type { Asking } from '../../host/index.ts'
import { type ActionAnswers, ActionOrders } from './action-orders.ts'
import { ActionRunner } from './action-runner.ts'
import { ActionTable } from './action-table.ts'
import { ActionTargets } from './action-targets.ts'

/** What the actions of these tests are done to. */
interface Counters {
  readonly values: Map<string, number>
  /** Names of those whose preview was asked for. */
  readonly previews: string[]
  /** Called before a change. */
  begun(): Promise<void> | void
}

const action = actionsOn<Counters>('counter')
const countOf = ({ values }: Counters, name: string) => values.get(name) ?? 0
const COUNTER_ACTIONS = [
  action({
    name: 'add',
    title: 'Add',
    description: 'Add to a counter',
    done: 'raised',
    permission: 'operate',
    input: { by: Type.Optional(Type.Integer({ description: 'How much' })) },
    preview: (counters, { input, name }) =>
      `${name} goes to ${countOf(counters, name) + (input.by ?? 1)}`,
    async run(counters, { input, name }) {
      await counters.begun()
      const { by = 1 } = input
      counters.values.set(name, countOf(counters, name) + by)
      return {
        summary: `${name} went to ${countOf(counters, name)}`,
        details: { by },
        undo: { action: 'add', input: { by: -by } },
      }
    },
  }),
  action({
    name: 'hide',
    title: 'Hide',
    description: 'Hide a counter until the node is restarted',
    done: 'hidden',
    permission: 'operate',
    endsWithProcess: true,
    takesNodeOut: true,
    isAwaited: true,
    preview(counters, { name }) {
      counters.previews.push(name)
      return `${name} is hidden`
    },
    async run(counters) {
      await counters.begun()
      return {}
    },
  }),
  action({
    name: 'reset',
    title: 'Reset',
    description: 'Forget a counter',
    done: 'reset',
    permission: 'administer',
    confirm: true,
    preview: (counters, { name }) => `${name} loses ${countOf(counters, name)}`,
    run({ values }, { name }) {
      values.delete(name)
      return {}
    },
  }),
]

const NODES = ['oak', 'elm'] as const
type Name = (typeof NODES)[number]

/** Two nodes, each with counters of its own. */
function fabric(off: readonly string[] = []) {
  const env = createVirtualEnv({ seed: 1 })
  const answers = new Map<string, ActionAnswers>()
  /** Of the node that asks. */
  const asked = { by: 'emea' }
  const silent = new Set<string>()
  const asking = {
    async ask(node: string, name: keyof ActionAnswers, question: never) {
      const answer = await (answers.get(node)?.[name] as Answer | undefined)?.(question, asked.by)
      return silent.has(node)
        ? undefined
        : (JSON.parse(JSON.stringify(answer ?? null)) ?? undefined)
    },
    askableNodes: () => new Set<string>(NODES),
    askAll: async (nodes: readonly string[], name: keyof ActionAnswers, question: never) =>
      (
        await Promise.all(
          nodes.map(async (nodeId) => ({
            nodeId,
            answer: await asking.ask(nodeId, name, question),
          })),
        )
      ).filter(({ answer }) => answer !== undefined),
  }
  const rows = NODES.map(
    (id) => ({ node_id: id, name: id, cluster_id: 'emea', status: 'healthy' }) as NodeRow,
  )

  function node(nodeId: Name, names: readonly string[]) {
    const stored = new Map<string, string>()
    const disk = { isFull: false }
    const clock = { slowBy: 0 }
    const need: { because?: string } = {}
    const write = <T>(change: () => T): T => {
      if (disk.isFull) throw new Error('the disk is full')
      return change()
    }
    const keys = {
      list: async () => [...stored].map(([key, value]) => ({ key, value })),
      put: async (_: string, key: string, value: string) =>
        write(() => void stored.set(key, value)),
      remove: async (_: string, key: string) => write(() => stored.delete(key)),
    }
    const counters = {
      values: new Map(names.map((name) => [name, 0])),
      previews: [],
      begun: () => {},
    } as Counters & {
      begun: Counters['begun']
    }
    const records: (Attempt & { readonly at: number })[] = []

    /** Begins with what was stored: as the node does when it starts. */
    async function start() {
      const table = new ActionTable(
        [
          {
            actions: COUNTER_ACTIONS,
            subjects: {
              counter: {
                partOf(api, name) {
                  if (!(api as Counters).values.has(name)) return undefined
                  return name.startsWith('shared') ? 'one for all' : nodeId
                },
              },
            },
            api: () => counters,
          },
        ],
        off,
      )
      const runner = new ActionRunner({
        env,
        settings: { clusterId: 'emea', mgmtEnabled: true },
        table,
        audit: {
          latest: (since) =>
            records.filter(({ at }) => at >= since) as unknown as readonly AuditRecord[],
          record: async (attempt) => {
            records.push({ ...attempt, at: env.clock.wall() - clock.slowBy })
            return attempt.id ?? ''
          },
        },
        neededBecause: async () => need.because,
      })
      const typed = asking as unknown as Asking<ActionAnswers>
      const targets = new ActionTargets({
        nodeId,
        clusterId: 'emea',
        fabric: { catalog: { nodes: () => rows } as never },
        nodes: { rows: () => rows, row: (id) => rows.find((row) => row.node_id === id) },
        actions: table,
        asking: typed,
      })
      const orders = new ActionOrders({
        env,
        nodeId,
        table,
        targets,
        runner,
        asking: typed,
        refusalOf: (cluster, fun) =>
          cluster === 'apac' && fun === 'counter_add' ? 'blocked' : undefined,
      })
      answers.set(nodeId, orders.answers)
      await runner.open(keys)
      return (path: string, order: Partial<ManagementOrder> & { readonly id: string }) =>
        orders.commands
          .find((command) => command.path === path)
          ?.run({
            params: { id: order.id },
            query: {},
            body: {},
            actor: 'ada',
            address: '10.0.0.1',
            permissions: ['operate', 'administer'],
            ...order,
          }) as Promise<Record<string, unknown>>
    }
    return { clock, counters, disk, need, records, start }
  }

  return { asked, env, node, silent }
}

type Answer = (question: never, askingCluster: string) => unknown

const ADD = '/counter/{id}/add'

describe('an action', () => {
  it('is done on the node that has the thing, and both nodes record who did it and why', async () => {
    const { node } = fabric()
    const [oak, elm] = [node('oak', []), node('elm', ['visits'])]
    const ask = await oak.start()
    await elm.start()
    const done = await ask(ADD, { id: 'visits', body: { by: 5, reason: 'we missed some' } })
    expect(done).toMatchObject({
      status: 'applied',
      summary: 'visits went to 5',
      details: { by: 5 },
      undo: {
        subject: 'counter',
        id: 'emea/visits',
        action: 'add',
        input: { by: -5 },
        command: 'mpreg act counter add emea/visits --input by=-5',
      },
    })
    expect(elm.counters.values.get('visits')).toBe(5)
    for (const { records } of [oak, elm]) {
      expect(records).toMatchObject([
        { id: done.audit_id, actor: 'ada', action: 'counter.add', reason: 'we missed some' },
      ])
    }
    expect(elm.records).toMatchObject([{ through: 'oak', text: 'visits went to 5' }])
  })

  it('is done on each node that has a thing of the name, and answered as one', async () => {
    const { node } = fabric()
    const [oak, elm] = [node('oak', ['visits']), node('elm', ['visits'])]
    const ask = await oak.start()
    await elm.start()
    expect(await ask(ADD, { id: 'emea/visits' })).toMatchObject({
      summary: 'oak: visits went to 1; elm: visits went to 1',
      details: { by: 2 },
    })
    expect([oak, elm].map(({ counters }) => counters.values.get('visits'))).toEqual([1, 1])
  })

  it('is refused to a cluster that may not call the function of that name', async () => {
    const { asked, node } = fabric()
    const [oak, elm] = [node('oak', []), node('elm', ['visits'])]
    const ask = await oak.start()
    await elm.start()
    asked.by = 'apac'
    await expect(ask(ADD, { id: 'visits' })).rejects.toMatchObject({
      status: 403,
      message: expect.stringContaining('lets cluster apac do no counter_add'),
    })
    expect(elm.counters.values.get('visits')).toBe(0)
    expect(elm.records).toMatchObject([{ outcome: 'refused' }])
  })

  it('is done on one of the nodes that share a thing', async () => {
    const { node } = fabric()
    const [oak, elm] = [node('oak', ['shared']), node('elm', ['shared'])]
    const ask = await oak.start()
    await elm.start()
    await ask(ADD, { id: 'shared' })
    expect([oak, elm].map(({ counters }) => counters.values.get('shared'))).toEqual([1, 0])
  })

  it('that takes long goes on after the answer, and is recorded when it ends', async () => {
    const { env, node } = fabric()
    const oak = node('oak', ['visits'])
    const ask = await oak.start()
    const { promise: isDone, resolve: end } = Promise.withResolvers<void>()
    oak.counters.begun = () => isDone
    const answer = ask(ADD, { id: 'visits' })
    await env.advance(10_000)
    const { audit_id } = await answer
    expect(await answer).toMatchObject({
      status: 'accepted',
      summary: expect.stringContaining('audit log'),
    })
    expect(oak.records).toEqual([])
    end()
    await env.advance(1)
    expect(oak.records).toMatchObject([{ id: audit_id, text: 'visits went to 1' }])
  })

  it('whose answer is the only copy of its result is awaited, however long it takes', async () => {
    const { env, node } = fabric()
    const oak = node('oak', ['visits'])
    const ask = await oak.start()
    oak.counters.begun = () => new Promise((resolve) => env.timers.after(20_000, resolve))
    const answer = ask(ADD.replace('add', 'hide'), { id: 'visits' })
    await env.advance(21_000)
    expect(await answer).toMatchObject({ status: 'applied' })
  })

  it('says what it would do, and changes nothing', async () => {
    const oak = fabric().node('oak', ['visits'])
    const ask = await oak.start()
    const order = { id: 'visits', query: { dry_run: 'true' }, body: { by: 3 } }
    expect(await ask(ADD, order)).toMatchObject({
      status: 'dry_run',
      summary: 'visits goes to 3',
      audit_id: null,
    })
    expect([oak.counters.values.get('visits'), oak.records]).toEqual([0, []])
  })

  it('that loses something needs the name repeated', async () => {
    const oak = fabric().node('oak', ['visits'])
    const ask = await oak.start()
    const path = '/counter/{id}/reset'
    await expect(ask(path, { id: 'visits' })).rejects.toMatchObject({
      status: 428,
      message: expect.stringContaining('visits loses 0'),
      valid: ['visits'],
    })
    expect(await ask(path, { id: 'visits', body: { confirm: 'visits' } })).toMatchObject({
      summary: 'counter visits was reset',
      undo: null,
    })
  })

  it('that others need not to happen is refused with a reason that programs read', async () => {
    const oak = fabric().node('oak', ['visits'])
    oak.need.because = 'it is the last one'
    const ask = await oak.start()
    const hide = (body: object) => ask('/counter/{id}/hide', { id: 'visits', body })
    const refusal = { status: 409, message: 'oak: it is the last one', reason: 'force_needed' }
    await expect(hide({})).rejects.toMatchObject(refusal)
    expect(await hide({ force: true })).toMatchObject({ status: 'applied' })
  })

  it('is refused with what is wrong', async () => {
    const oak = fabric(['counter.reset']).node('oak', ['visits'])
    const ask = await oak.start()
    for (const [order, status, message] of [
      [{ id: 'visits', body: { bye: 1 } }, 400, /"bye": did you mean "by"/],
      [{ id: 'visits', body: { by: 'much' } }, 400, /by must be an integer/],
      [{ id: 'visits', body: { reason: 'x'.repeat(501) } }, 400, /reason/],
      [{ id: 'visits', body: { force: 'yes' } }, 400, /force must be true or false/],
      [{ id: 'visits', query: { dry_run: 'perhaps' } }, 400, /dry_run is true or false/],
      [{ id: 'visits', body: { force: true }, permissions: ['operate'] }, 403, /administer/],
      [{ id: 'visits', permissions: [] }, 403, /operate/],
      [{ id: 'visit' }, 404, /cluster emea has no counter visit/],
    ] as const)
      await expect(ask(ADD, order)).rejects.toMatchObject({
        status,
        message: expect.stringMatching(message),
      })
    expect(oak.counters.values.get('visits')).toBe(0)
    // Switched off by the settings.
    expect(await ask('/counter/{id}/reset', { id: 'visits' })).toBeUndefined()
  })
})

describe('an action that is repeated under its key', () => {
  const order = { id: 'visits', idempotencyKey: 'once' }

  it('is done once, also if another node is asked, or was started again', async () => {
    const { node } = fabric()
    const [oak, elm] = [node('oak', []), node('elm', ['visits'])]
    const [askOak, askElm] = [await oak.start(), await elm.start()]
    const first = await askOak(ADD, order)
    expect(await askOak(ADD, order)).toEqual(first)
    expect(await askElm(ADD, order)).toEqual(first)
    const askAgain = await elm.start()
    expect(await askAgain(ADD, order)).toEqual(first)
    expect(elm.counters.values.get('visits')).toBe(1)
    expect([oak.records.length, elm.records.length]).toEqual([1, 1])
  })

  it('is done anew after a day', async () => {
    const { env, node } = fabric()
    const oak = node('oak', ['visits'])
    const ask = await oak.start()
    await ask(ADD, order)
    await env.advance(25 * 3_600_000)
    await ask(ADD, order)
    expect(oak.counters.values.get('visits')).toBe(2)
  })

  it('gets the first answer also if it has removed the thing, and its node was started again', async () => {
    const { node } = fabric()
    const [oak, elm] = [node('oak', []), node('elm', ['visits'])]
    const [askOak, askElm] = [await oak.start(), await elm.start()]
    const path = '/counter/{id}/reset'
    const reset = { ...order, body: { confirm: 'visits' } }
    const first = await askOak(path, reset)
    expect(await askOak(path, reset)).toEqual(first)
    expect(await askElm(path, reset)).toEqual(first)
    expect(await (await elm.start())(path, reset)).toEqual(first)
    await expect(askOak(path, { ...reset, idempotencyKey: 'other' })).rejects.toMatchObject({
      status: 404,
    })
  })

  it('is neither lost nor done twice, however many come at once', async () => {
    const { node } = fabric()
    const [oak, elm] = [node('oak', []), node('elm', ['visits'])]
    const nodes = [await oak.start(), await elm.start()]
    const orders = Array.from({ length: 300 }, (_, at) => ({ ...order, idempotencyKey: `${at}` }))
    const answers = await Promise.all(
      orders.flatMap((one) => nodes.map((ask) => ask(ADD, one) as Promise<object>)),
    )
    expect(elm.counters.values.get('visits')).toBe(300)
    expect(new Set(answers.map((answer) => JSON.stringify(answer))).size).toBe(300)
    expect(elm.records).toHaveLength(300)
  })

  it('is refused if it is another action', async () => {
    const ask = await fabric().node('oak', ['visits']).start()
    await ask(ADD, order)
    await expect(ask(ADD, { ...order, body: { by: 2 } })).rejects.toMatchObject({ status: 409 })
  })

  it('gets the first answer from the node that did it, if that was late', async () => {
    const { node, silent } = fabric()
    const [oak, elm] = [node('oak', []), node('elm', ['visits'])]
    const ask = await oak.start()
    await elm.start()
    elm.counters.begun = () => void silent.add('elm')
    await expect(ask(ADD, order)).rejects.toMatchObject({
      status: 503,
      message: expect.stringContaining('the outcome is unknown'),
    })
    expect(oak.records).toMatchObject([
      { text: expect.stringContaining('Whether counter visits was raised is not known') },
    ])
    silent.clear()
    expect(await ask(ADD, order)).toMatchObject({ summary: 'visits went to 1' })
    expect(elm.counters.values.get('visits')).toBe(1)
  })
})

describe('a node that is killed while an action runs', () => {
  /** Resolves when an action has begun. That action never ends, as if its node were killed. */
  function hangNextAction(counters: Counters): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    counters.begun = () => {
      resolve()
      return new Promise(() => {})
    }
    return promise
  }

  it('ends it when it starts again, and records that', async () => {
    const oak = fabric().node('oak', ['visits'])
    const ask = await oak.start()
    const killed = hangNextAction(oak.counters)
    void ask(ADD, { id: 'visits', idempotencyKey: 'once' })
    await killed
    oak.counters.begun = () => {}
    const askAgain = await oak.start()
    expect(await askAgain(ADD, { id: 'visits', idempotencyKey: 'once' })).toMatchObject({
      status: 'applied',
      summary:
        'visits goes to 1; the node was killed meanwhile. When it started again: visits went to 1',
    })
    expect(oak.counters.values.get('visits')).toBe(1)
    expect(oak.records).toHaveLength(1)
  })

  it('ends it also if its preview failed a moment before it ran', async () => {
    const oak = fabric().node('oak', ['visits'])
    const ask = await oak.start()
    vi.spyOn(oak.counters.values, 'get').mockImplementationOnce(() => {
      throw new Error('not known yet')
    })
    const killed = hangNextAction(oak.counters)
    void ask(ADD, { id: 'visits' })
    await killed
    oak.counters.begun = () => {}
    await oak.start()
    await macroTurn()
    expect(oak.records.map(({ text }) => text)).toEqual([
      'counter add was ordered; the node was killed meanwhile. When it started again: visits went to 1',
    ])
  })

  it.each([
    ['done', 1],
    ['refused', 0],
  ])('does not begin anew what it has recorded as %s', async (outcome, value) => {
    const oak = fabric().node('oak', ['visits'])
    const ask = await oak.start()
    oak.counters.begun = () => {
      // That the action has ended cannot be noted any more.
      oak.disk.isFull = true
      oak.clock.slowBy = 60
      if (outcome === 'refused') throw new Error('out of order')
    }
    await ask(ADD, { id: 'visits', idempotencyKey: 'once' }).catch(() => {})
    expect(oak.records).toMatchObject([{ outcome }])
    oak.counters.begun = () => {}
    await oak.start()
    await macroTurn()
    expect(oak.counters.values.get('visits')).toBe(value)
    expect(oak.records).toHaveLength(1)
  })

  it('does not repeat what ends with the process, and says so', async () => {
    const oak = fabric().node('oak', ['visits'])
    const ask = await oak.start()
    const killed = hangNextAction(oak.counters)
    void ask('/counter/{id}/hide', { id: 'visits', idempotencyKey: 'once' })
    await killed
    // It would be read by nobody.
    expect(oak.counters.previews).toEqual([])
    await oak.start()
    await macroTurn()
    expect(oak.records).toMatchObject([
      { outcome: 'refused', text: expect.stringMatching(/restarted/) },
    ])
  })

  it('does not deny what it may have done', async () => {
    const oak = fabric().node('oak', ['visits'])
    const ask = await oak.start()
    oak.counters.begun = () => {
      throw new StorageError('storage_full', 'the disk is full')
    }
    await expect(ask(ADD, { id: 'visits' })).rejects.toMatchObject({
      message: expect.stringContaining('the disk is full. The action may be partly done'),
    })
    const killed = hangNextAction(oak.counters)
    void ask(ADD, { id: 'visits' })
    await killed
    oak.counters.begun = () => {
      throw new Error('out of order')
    }
    await oak.start()
    await macroTurn()
    expect(oak.records.map(({ text }) => text)).toEqual([
      expect.stringMatching(/^Whether counter visits was raised is not known: .*the disk is full/),
      expect.stringMatching(/^Whether counter visits was raised is not known: the node was killed/),
    ])
  })
})

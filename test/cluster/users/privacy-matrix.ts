/**
 * Generates the privacy tests. In each way to read or write, every visitor tries to reach the data
 * of every user. The owner must succeed, and every other visitor must be refused.
 */

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { inspect } from 'node:util'
import { getRequestListener } from '@hono/node-server'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { dialOverHttp } from '../../../src/core/client/http-connection.ts'
import {
  type AttachOptions,
  type Call,
  type Client,
  connect,
  connectWith,
  createHandler,
  type Job,
  type Node,
  RpcError,
  topic,
} from '../../../src/index.ts'
import { jobWaiterHeaders } from '../../../src/jobs/wire/index.ts'
import { CAUSE, chargeCard } from '../../jobs/queue/job-errors.ts'
import { OWN_GLOBALS, post } from '../../node/web/web-world.ts'
import { sampleTests } from '../../support/sampled.ts'
import { until } from './users-world.ts'

export interface Fabric {
  /** The node to which the visitors connect. */
  readonly entry: Node
  /** The node with the functions and the queue. */
  readonly worker: Node
  /** The node that publishes. */
  readonly publisher: Pick<Node, 'publish'>
  stop(): Promise<unknown>
}

/** A careless pattern or escape would let each of these ids reach the topics of another. */
const USERS = ['a', 'a.b', 'a%2Eb', '*', '#', 'a/b']
const ANONYMOUS = 'the anonymous visitor'
const RUNS = 'workflow.review'
/** The runs of this workflow belong to no user, and `canFollow` lets one user follow each. */
const TEAM_RUNS = 'workflow.team'
const teamRunOf = (id: string): string => `row-${tokenOf(id)}`

interface Visitor {
  readonly id: string
  readonly client: Client
  /** A client of the route handler. */
  readonly overHttp: Client
  readonly headers: Readonly<Record<string, string>>
}

interface World extends Fabric {
  readonly host: string
  readonly visitors: readonly Visitor[]
  readonly jobs: ReadonlyMap<string, OwnedJobs>
  readonly runs: ReadonlyMap<string, OwnedJobs>
}

/** The ids of a user's finished job or run, and of one that still waits. */
interface OwnedJobs {
  readonly done: string
  readonly waiting: string
}

/** Resolves with whatever the visitor has learned or caused. */
type Way = (world: World, visitor: Visitor, owner: string) => Promise<unknown>

const secretOf = (owner: string): string => `secret of ${owner}`
const tokenOf = (id: string): string => Buffer.from(id).toString('hex')

/** Publishes until the message arrives, because a node of another release may learn of it late. */
async function published<T>(world: World, name: string, owner: string, arrival: Promise<T>) {
  const timer = setInterval(() => world.publisher.publish(name, secretOf(owner)), 10)
  try {
    return await arrival
  } finally {
    clearInterval(timer)
  }
}

async function firstMessage(client: Client, pattern: string, backlogSeconds = 0) {
  const { promise, resolve } = Promise.withResolvers<unknown>()
  const subscription = await client.subscribe(pattern, ({ payload }) => resolve(payload), {
    backlogSeconds,
  })
  return { payload: promise.finally(() => subscription.unsubscribe()) }
}

async function firstChunk(job: Job): Promise<unknown> {
  return (await job.output().next()).value.value
}

const WAYS: Readonly<Record<string, Way>> = {
  async subscribe(world, { client }, owner) {
    const name = topic`user.${owner}.live`
    return published(world, name, owner, (await firstMessage(client, name)).payload)
  },
  async wildcard(world, { client }, owner) {
    const { payload } = await firstMessage(client, topic`user.${owner}.*.#`)
    return published(world, topic`user.${owner}.deep.er`, owner, payload)
  },
  async backlog(_world, { client }, owner) {
    return (await firstMessage(client, topic`user.${owner}.earlier`, 3600)).payload
  },
  async 'a room of canSubscribe'(world, { client }, owner) {
    const name = topic`room.${owner}`
    return published(world, name, owner, (await firstMessage(client, name)).payload)
  },
  async 'reading presence'(_world, { client }, owner) {
    const name = topic`user.${owner}.present`
    await until(async () => (await client.presence(name)).length > 0)
    return (await client.presence(name))[0]?.data
  },
  async 'joining presence'({ worker }, { client }, owner) {
    const name = topic`room.${owner}`
    const joined = await client.subscribe(name, () => {}, { presence: { user: 'a claim' } })
    await until(async () => (await worker.presence(name)).length > 0)
    const [member] = await worker.presence(name)
    await joined.unsubscribe()
    return secretOf(member?.user ?? '')
  },
  waitFor(world, { client }, owner) {
    const name = topic`user.${owner}.awaited`
    const waitFor = { event: { topic: name } }
    return published(world, name, owner, client.callWith({ waitFor }, 'app.payload', 'event'))
  },
  'waitFor in a room'(world, { client }, owner) {
    const name = topic`room.${owner}`
    const waitFor = { event: { topic: name } }
    return published(world, name, owner, client.callWith({ waitFor }, 'app.payload', 'event'))
  },
  async publish({ worker }, { client }, owner) {
    const name = topic`user.${owner}.out`
    const { promise, resolve } = Promise.withResolvers<unknown>()
    const stop = worker.subscribe(name, ({ payload }) => resolve(payload))
    try {
      await until(() => Promise.race([promise, client.publish(name, secretOf(owner))]))
      return await promise
    } finally {
      stop()
    }
  },
  call: (_world, { client }, owner) => client.call('app.secret', owner),
  async stream(_world, { client }, owner) {
    const parts: unknown[] = []
    for await (const part of client.stream('app.parts', owner)) parts.push(part)
    return parts[0]
  },
  async gateway({ host }, { headers }, owner) {
    const response = await post(`http://${host}/api/app.secret`, [owner], headers)
    if (response.status !== 200) throw new Error(`forbidden? ${response.status === 403}`)
    return response.json()
  },
  "a job's result": ({ jobs }, { client }, owner) =>
    client.job('reports', jobs.get(owner)?.done ?? '').result(),
  async "a job's result, as a dependency"({ jobs }, { client }, owner) {
    const after = [{ queue: 'reports', id: jobs.get(owner)?.done ?? '' }]
    return (await client.submit('reports', 'results', { after })).result()
  },
  async 'cancelling a job'({ jobs, worker }, { client }, owner) {
    const id = jobs.get(owner)?.waiting ?? ''
    await client.job('reports', id).cancel()
    return (await worker.job('reports', id).status()).state === 'cancelled' && secretOf(owner)
  },
  "a run's result": ({ runs }, { client }, owner) =>
    client.workflows.get('review', runs.get(owner)?.done ?? '').result(),
  "a job's output": ({ jobs }, { client }, owner) =>
    firstChunk(client.job('reports', jobs.get(owner)?.done ?? '')),
  "an open run's output": ({ runs }, { client }, owner) =>
    firstChunk(client.workflows.get('review', runs.get(owner)?.waiting ?? '')),
  async "a run's output, at the gateway"({ host, runs }, { headers }, owner) {
    const id = encodeURIComponent(runs.get(owner)?.done ?? '')
    const response = await fetch(`http://${host}/api/output/${RUNS}/${id}`, { headers })
    if (response.status !== 200)
      throw new Error(`forbidden? ${[403, 404].includes(response.status)}`)
    return JSON.parse(/^data: (.*)/m.exec(await response.text())?.[1] ?? '')
  },
  async "a run's state"({ runs }, { client }, owner) {
    const { state } = await client.workflows.get('review', runs.get(owner)?.waiting ?? '').status()
    if (state === 'unknown') throw new Error('this user has no job')
    return secretOf(owner)
  },
  async "a run's result, as a dependency"({ runs }, { client }, owner) {
    const after = [{ queue: RUNS, id: runs.get(owner)?.done ?? '' }]
    return (await client.submit('reports', 'results', { after })).result()
  },
  async 'cancelling a run'({ runs, worker }, { client }, owner) {
    const id = runs.get(owner)?.waiting ?? ''
    await client.workflows.get('review', id).cancel()
    const run = worker.workflows.get('review', id)
    // The run ends once a worker has unwound it.
    await run.result().catch(() => {})
    const { state } = await run.status()
    return state === 'cancelled' && secretOf(owner)
  },
}

/** Resolves with the body of a route of the handler. */
async function routeFor(route: string, id: string, { host }: World, { headers }: Visitor) {
  const response = await fetch(`http://${host}/routes/${route}/${encodeURIComponent(id)}`, {
    headers,
  })
  if (response.status !== 200) throw new Error(`forbidden? ${[403, 404].includes(response.status)}`)
  return response.text()
}

const firstEvent = (text: string): unknown => JSON.parse(/^data: (.*)/m.exec(text)?.[1] ?? '')

const TEAM_WAYS: Readonly<Record<string, Way>> = {
  "a team's run": (_world, { client }, owner) =>
    client.workflows.get('team', teamRunOf(owner)).result(),
  "the output of a team's run": (_world, { client }, owner) =>
    firstChunk(client.workflows.get('team', teamRunOf(owner))),
}

/** Cancelling works only once, so handler.test.ts covers it. */
const READS = /^call$|result$|output$|state$|team's run$/

const HTTP_WAYS: Readonly<Record<string, Way>> = {
  ...Object.fromEntries(
    Object.entries({ ...WAYS, ...TEAM_WAYS })
      .filter(([name]) => READS.test(name))
      .map(([name, way]): [string, Way] => [
        `${name}, over HTTP`,
        (world, visitor, owner) => way(world, { ...visitor, client: visitor.overHttp }, owner),
      ]),
  ),
  'the route for status': async (world, visitor, owner) =>
    JSON.parse(await routeFor(`status/${RUNS}`, world.runs.get(owner)?.done ?? '', world, visitor))
      .result,
  'the route for output': async (world, visitor, owner) =>
    firstEvent(await routeFor(`output/${RUNS}`, world.runs.get(owner)?.done ?? '', world, visitor)),
  "the route for the status of a team's run": async (world, visitor, owner) =>
    JSON.parse(await routeFor(`status/${TEAM_RUNS}`, teamRunOf(owner), world, visitor)).result,
  "the route for the output of a team's run": async (world, visitor, owner) =>
    firstEvent(await routeFor(`output/${TEAM_RUNS}`, teamRunOf(owner), world, visitor)),
}

/** Users may do none of these, not even with a run of their own. */
const FORBIDDEN_WITH_RUNS: Readonly<
  Record<string, (client: Client, id: string) => Promise<unknown>>
> = {
  signalling: (client, id) => client.workflows.get('review', id).signal('approval', true),
  'naming in a relay header': (client, id) =>
    client.submit(RUNS, null, { headers: { 'x-mpreg-job-relay': id } }),
  retrying: (client, id) => client.workflows.get('review', id).retry(),
  listing: (client, id) => client.jobs.list(RUNS, { id }),
  describing: (client, id) => client.jobs.details(RUNS, id),
  ...Object.fromEntries(
    [
      'queue_job_history',
      'queue_job_dependencies',
      'queue_job_output_mark',
      'queue_job_output_store',
      'queue_job_output_publish',
    ].map((fun) => [
      `calling ${fun} for`,
      (client: Client, id: string) =>
        client.callWith({ kwargs: { queue_name: RUNS, job_id: id } }, fun),
    ]),
  ),
}

/** No visitor has been granted any of these. */
const FORBIDDEN: Readonly<Record<string, (client: Client) => Promise<unknown>>> = {
  ...Object.fromEntries(
    ['#', 'user.#', 'user.*.live', '*.*.live', 'room.*', 'room.#', 'mpreg.#'].map((pattern) => [
      `subscribing to ${pattern}`,
      (client: Client) => client.subscribe(pattern, () => {}, { backlogSeconds: 3600 }),
    ]),
  ),
  'a granted pattern beside another': (client) => client.subscribe(['news', 'user.#'], () => {}),
  'publishing where they may only read': (client) => client.publish('news', 1),
  'an unlisted function': (client) => client.call('admin.secret'),
  'an unlisted function behind a listed one': (client) =>
    client.request([
      { name: 'first', fun: 'app.payload', args: [1] },
      { name: 'second', fun: 'admin.secret', args: ['first'] },
    ]),
  'sending to a queue': (client) => client.send('reports', 1),
  'submitting to another queue': (client) => client.submit('mails', 1),
  'keeping a job for a waiter': (client) =>
    client.submit('reports', 1, {
      headers: jobWaiterHeaders({ queue_name: 'reports', job_id: 'a' }),
    }),
  'replacing jobs': (client) => client.submit('reports', 1, { replaceKey: 'key' }),
  'a job function beside another command': (client) =>
    client.request([
      { name: 'first', fun: 'app.payload', args: [1] },
      { name: 'second', fun: 'queue_job_status', args: ['reports', ['id']] },
    ]),
  'waiting for a queue': (client) =>
    client.callWith({ waitFor: { event: { queue: 'reports' } } }, 'app.payload'),
  'waiting for the cache': (client) =>
    client.callWith({ waitFor: { event: { cache: 'session:1' } } }, 'app.payload'),
  'the cache': (client) => client.cache.get('session:1'),
}

const REFUSAL = /may not|forbidden(?!\? false)|this user has no job/

/** @param start Starts the nodes. The worker must have queues. */
export function describePrivacy(
  where: string,
  start: () => Promise<Fabric>,
  { isSampled = true } = {},
): void {
  describe(`the users of an application, ${where}`, () => {
    if (isSampled) sampleTests()
    const server = createServer()
    let world: World
    const clientsOf = ({ client, overHttp }: Visitor) => [client, overHttp]

    beforeAll(async () => {
      const fabric = await start()
      const runs = await startRuns(fabric)
      const jobs = await prepare(fabric)
      const { canSubscribe: _, gateway: __, ...hooks } = ATTACHED
      server.on(
        'request',
        getRequestListener(createHandler(fabric.entry, { ...hooks, path: '/routes' }), OWN_GLOBALS),
      )
      fabric.entry.attach(server, ATTACHED)
      await once(server.listen(0, '127.0.0.1'), 'listening')
      const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
      const visitors = await Promise.all([...USERS, ANONYMOUS].map((id) => visit(host, id)))
      world = { ...fabric, host, visitors, jobs, runs }
    }, 60_000)

    afterAll(async () => {
      await Promise.all(world.visitors.flatMap(clientsOf).map((client) => client.close()))
      await world.stop()
      server.close()
    })

    it.each(Object.entries({ ...HTTP_WAYS, ...TEAM_WAYS, ...WAYS }))(
      'reach their own data and no other by %s',
      async (_name, way) => {
        for (const owner of USERS) {
          // The others go first, so that what they must not reach is still there.
          for (const visitor of world.visitors.filter(({ id }) => id !== owner))
            await expect(way(world, visitor, owner), `${visitor.id} at ${owner}`).rejects.toThrow(
              REFUSAL,
            )
          const own = world.visitors.find(({ id }) => id === owner) as Visitor
          expect(await way(world, own, owner)).toBe(secretOf(owner))
        }
      },
    )

    it.each(Object.entries(FORBIDDEN))('are refused %s', async (_name, attempt) => {
      for (const { client, id, overHttp } of world.visitors) {
        await expect(attempt(client), id).rejects.toThrow(REFUSAL)
        await expect(attempt(overHttp), id).rejects.toThrow(/may not|forbidden|need a WebSocket/)
      }
    })

    it.each(Object.entries(FORBIDDEN_WITH_RUNS))('are refused %s a run', async (_name, attempt) => {
      for (const client of world.visitors.flatMap(clientsOf))
        await expect(attempt(client, world.runs.get('a')?.done ?? '')).rejects.toThrow(REFUSAL)
    })

    it('may only read a run that canFollow allows', async () => {
      const after = [{ queue: TEAM_RUNS, id: teamRunOf('a') }]
      for (const client of clientsOf(world.visitors[0] as Visitor)) {
        await expect(client.workflows.get('team', teamRunOf('a')).cancel()).rejects.toThrow(REFUSAL)
        await expect(client.submit('reports', 'results', { after })).rejects.toThrow(REFUSAL)
      }
    })

    it('can call no built-in function, even if their grant says *', async () => {
      const { items } = await world.worker.call<{ items: { identity: { name: string } }[] }>(
        'rpc_list',
      )
      const names = new Set(items.map(({ identity }) => identity.name))
      const builtins = [...names].filter((name) => !name.includes('.'))
      const client = await connect({ url: `ws://${world.host}/mpreg`, authToken: tokenOf('all') })
      expect(builtins.length).toBeGreaterThan(20)
      expect(await client.call('admin.secret')).toBe('secret')
      for (const name of builtins)
        await expect(client.call(name), name).rejects.toThrow(/user may not|user must pass/)
      await client.close()
    })

    it('hear only their own messages on their whole granted pattern', async () => {
      const heard = new Map(USERS.map((id) => [id, new Set<unknown>()]))
      for (const { client, id } of world.visitors.filter((one) => one.id !== ANONYMOUS))
        await client.subscribe(
          topic`user.${id}.#`,
          ({ payload }) => void heard.get(id)?.add(payload),
          {
            backlogSeconds: 3600,
          },
        )
      await until(() => {
        for (const id of USERS) world.publisher.publish(topic`user.${id}`, secretOf(id))
        for (const id of USERS) world.publisher.publish(topic`user.${id}`, 'end')
        return [...heard.values()].every((payloads) => payloads.has('end'))
      })
      for (const [id, payloads] of heard) expect(payloads).toEqual(new Set([secretOf(id), 'end']))
    })

    it('own the jobs that they submit, even under the same id', async () => {
      for (const { client, id } of world.visitors.filter((one) => one.id !== ANONYMOUS)) {
        const job = await client.submit('reports', 'user', { messageId: 'the-same' })
        expect(await job.result()).toBe(secretOf(id))
      }
    })

    it('own the runs that they start, even under the id of a run of another user', async () => {
      // `workflows.start` refuses such an id itself, so the function is called directly.
      const kwargs = { queue_name: RUNS, payload: 'at once', job_id: world.runs.get('a')?.done }
      for (const { client, id } of world.visitors.filter((one) => one.id !== ANONYMOUS)) {
        const run = (await client.callWith({ kwargs }, 'queue_job_submit')) as { job_id: string }
        expect(await client.workflows.get('review', run.job_id).result()).toBe(secretOf(id))
      }
    })

    it.each([
      ['reports', 'client'],
      [RUNS, 'client'],
      [RUNS, 'overHttp'],
    ] as const)('never see why a job of %s failed (%s)', async (queue, transport) => {
      const client = (world.visitors[0] as Visitor)[transport]
      const job = await client.submit(queue, 'fail')
      const seen: unknown[] = []
      for await (const status of job.watch()) seen.push(status)
      const dependent = await client.submit('reports', 'results', { after: [job] })
      const kwargs = { queue_name: queue, job_ids: [job.id] }
      for (const way of [
        job.result(),
        job.status(),
        job.cancel(),
        job.output().next(),
        dependent.result(),
        client.callWith({ kwargs }, 'queue_job_status'),
        client.jobs.details(queue, job.id),
        client.callWith({ kwargs: { queue_name: queue } }, 'queue_job_take_failure'),
      ].map((promise) => promise.catch((error: unknown) => error)))
        seen.push(await way)
      const text = inspect(seen, { depth: null, maxStringLength: null })
      expect(text).toContain('its log says why')
      for (const hidden of ['the charge failed', CAUSE, 'at chargeCard']) {
        expect(JSON.stringify(await world.worker.jobs.details(queue, job.id))).toContain(hidden)
        expect(text).not.toContain(hidden)
      }
    })

    it('may submit a job with the headers of a trace', async () => {
      const { client, id } = world.visitors[0] as Visitor
      const traceparent = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`
      const headers = { traceparent, tracestate: 'shop=1', baggage: 'plan=free' }
      const job = await client.submit('reports', 'user', { headers })
      expect(await job.result()).toBe(secretOf(id))
    })

    it('let the anonymous visitor read what is public', async () => {
      const { payload } = await firstMessage((world.visitors.at(-1) as Visitor).client, 'news')
      expect(await published(world, 'news', 'everybody', payload)).toBe('secret of everybody')
    })
  })
}

const ATTACHED: AttachOptions = {
  gateway: { functions: ['app.secret'], outputs: [RUNS] },
  userLimits: { requestsPerSecond: 100_000 },
  authenticate({ token }) {
    if (token === undefined) return { id: 'guest', subscribe: ['news'], call: ['app.payload'] }
    const id = Buffer.from(token, 'hex').toString()
    if (id === 'all') return { id, call: ['*'] }
    const own = topic`user.${id}.#`
    const submit = ['reports', RUNS, TEAM_RUNS]
    return { id, call: ['app.*'], subscribe: [own, 'news'], publish: [own], submit }
  },
  canSubscribe: async (user, name) => name === topic`room.${user.id}`,
  canFollow: async (user, { id, workflow }) => workflow === 'team' && id === teamRunOf(user.id),
}

async function visit(host: string, id: string): Promise<Visitor> {
  const authToken = id === ANONYMOUS ? undefined : tokenOf(id)
  const client = await connect({ url: `ws://${host}/mpreg`, authToken })
  const overHttp = await connectWith(dialOverHttp(authToken), { url: `http://${host}/routes` })
  return {
    id,
    client,
    overHttp,
    headers: authToken ? { Authorization: `Bearer ${authToken}` } : {},
  }
}

/** Gives each user a finished run of a workflow, and a run that waits for a signal. */
async function startRuns({ worker }: Fabric): Promise<World['runs']> {
  worker.workflow('review', async (run, when) => {
    if (when === 'fail') chargeCard()
    const secret = await run.step('read', () => secretOf(run.user?.id ?? ''))
    await run.step('write', ({ output }) => output.write(secret))
    if (when !== 'at once') await run.waitFor('approval')
    return secret
  })
  worker.workflow('team', async (run, secret) => {
    await run.step('write', ({ output }) => output.write(secret))
    return secret
  })
  const runs = new Map<string, OwnedJobs>()
  for (const user of USERS) {
    await (await worker.workflows.start('team', secretOf(user), { id: teamRunOf(user) })).result()
    const done = await worker.workflows.start('review', 'at once', { user })
    const waiting = await worker.workflows.start('review', 'once approved', { user })
    await done.result()
    runs.set(user, { done: done.id, waiting: waiting.id })
  }
  return runs
}

/** Registers the application, and gives each user a past message, a member and two jobs. */
async function prepare({ entry, publisher, worker }: Fabric): Promise<World['jobs']> {
  const secret = ({ caller }: Call, owner: string): string => {
    if (caller.user?.id === owner) return secretOf(owner)
    throw new RpcError({ code: 403, message: 'forbidden' })
  }
  worker.register('app.secret', secret, { withCall: true })
  worker.register(
    'app.parts',
    async function* (call: Call, owner: string) {
      yield secret(call, owner)
    },
    { withCall: true },
  )
  worker.register('app.payload', (value: unknown) => value)
  worker.register('admin.secret', () => 'secret')
  for (const name of ['reports', 'mails']) await worker.declareQueue(name, { maxRetries: 0 })
  worker.consume('reports', ({ output, payload, results, user }) => {
    void output.write(secretOf(user?.id ?? ''))
    if (payload === 'fail') chargeCard()
    return payload === 'results' ? results?.[0] : secretOf(user?.id ?? '')
  })
  const jobs = new Map<string, OwnedJobs>()
  for (const user of USERS) {
    publisher.publish(topic`user.${user}.earlier`, secretOf(user))
    worker.subscribe(topic`user.${user}.present`, () => {}, { presence: secretOf(user) })
    const done = await worker.submit('reports', 'user', { user })
    const waiting = await worker.submit('reports', 'user', { user, delaySeconds: 3600 })
    await done.result()
    jobs.set(user, { done: done.id, waiting: waiting.id })
  }
  await until(() => entry.call('admin.secret').catch(() => false))
  return jobs
}

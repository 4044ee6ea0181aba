/**
 * Measures private messages to authenticated users, beside Socket.IO with its Redis adapter. Each
 * contender runs two servers, with half of the users on each. Every user logs in with a JWT and has
 * one private topic or room. The first server sends to all users in turn.
 *
 * `USERS` sets the number of users (10,000). A tenth of them connect first, so that the processor
 * time of a message can be compared between both sizes.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { BenchOptions } from './options.ts'
import { processorUs } from './processor-time.ts'
import { startRedis } from './redis.ts'
import { Report } from './report.ts'
import { type Role, startRole } from './role.ts'
import type { UsersClients } from './roles/users-clients.ts'
import type { Contender, UsersServer, UsersServerInput } from './roles/users-server.ts'
import { summarize } from './statistics.ts'

const USERS = Number(process.env.USERS ?? 10_000)
const FEW = USERS / 10
/** Each run sends this many messages at both sizes. */
const MESSAGES = 2 * USERS
const SECRET = 'the-secret-of-the-benchmark-0123456789'
/** After users have connected, the nodes still exchange their subscriptions for a moment. */
const SETTLE_MS = 2_000

interface Run {
  readonly perSecond: number
  /** The processor time of both servers and of Redis. */
  readonly usPerMessage: number
}

export async function benchUsers({ runs }: BenchOptions): Promise<void> {
  const redis = await startRedis('never')
  if (redis === undefined) throw new Error('this benchmark needs redis-server')
  const report = new Report('users')
  const both = [await Fleet.start('mpreg'), await Fleet.start('socket_io', redis)] as const
  const [ours, theirs] = both
  try {
    for (const fleet of both) await fleet.grow(FEW)
    const few = await measure(both, runs)
    const [ourMemory, theirMemory] = [await ours.grow(USERS), await theirs.grow(USERS)]
    const many = await measure(both, runs)
    for (const [at, { name }] of both.entries()) {
      const memory = at === 0 ? ourMemory : theirMemory
      const of = (all: Run[][], key: keyof Run) =>
        summarize(all.map((pair) => pair[at]?.[key] ?? 0))
      report.result(`deliveries_${name}`, '1/s', of(many, 'perSecond'))
      report.result(`processor_at_${FEW}_users_${name}`, 'us', of(few, 'usPerMessage'))
      report.result(`processor_at_${USERS}_users_${name}`, 'us', of(many, 'usPerMessage'))
      report.result(`heap_per_connection_${name}`, 'KB', summarize([memory.heap]))
      report.result(`rss_per_connection_${name}`, 'KB', summarize([memory.resident]))
    }
    const speed = many.map(([a, b]) => (a?.perSecond ?? 0) / (b?.perSecond ?? 1))
    const growth = many.map(
      ([a], run) => (a?.usPerMessage ?? 0) / (few[run]?.[0]?.usPerMessage ?? 1),
    )
    report.ratio('deliveries_vs_socket_io', summarize(speed), '>= 2')
    report.ratio('heap_vs_socket_io', summarize([ourMemory.heap / theirMemory.heap]), '<= 0.5')
    report.ratio(
      'rss_vs_socket_io',
      summarize([ourMemory.resident / theirMemory.resident]),
      '<= 0.5',
    )
    report.ratio('processor_many_vs_few_users', summarize(growth), 'about 1')
    report.print()
  } finally {
    await Promise.all(both.map((fleet) => fleet.stop()))
    await redis.stop()
  }
}

/** Returns one list for each run, with the result of each contender. A first run warms up. */
async function measure(fleets: readonly Fleet[], runs: number): Promise<Run[][]> {
  const all: Run[][] = []
  for (let run = 0; run <= runs; run++) {
    const pair: Run[] = []
    for (const fleet of fleets) pair.push(await fleet.send())
    if (run > 0) all.push(pair)
  }
  return all
}

/** The two servers of one contender, and the process with their users. */
class Fleet {
  readonly name: Contender
  readonly #servers: readonly Role<UsersServer>[]
  readonly #clients: Role<UsersClients>
  readonly #pids: readonly number[]
  #users = 0

  static async start(contender: Contender, redis?: { port: number; pid: number }): Promise<Fleet> {
    const servers: Role<UsersServer>[] = []
    const urls: string[] = []
    let peers: string[] = []
    for (let count = 0; count < 2; count++) {
      const input: UsersServerInput = { contender, secret: SECRET, peers, redisPort: redis?.port }
      const server = await startRole<UsersServer>(role('users-server'), input, ['--expose-gc'])
      const { forPeers, forUsers } = await server.ask('urls', undefined)
      servers.push(server)
      urls.push(forUsers)
      peers = [forPeers]
    }
    const input = { contender, secret: SECRET, urls }
    const clients = await startRole<UsersClients>(role('users-clients'), input)
    return new Fleet(contender, servers, clients, redis?.pid)
  }

  private constructor(
    name: Contender,
    servers: readonly Role<UsersServer>[],
    clients: Role<UsersClients>,
    redisPid: number | undefined,
  ) {
    this.name = name
    this.#servers = servers
    this.#clients = clients
    this.#pids = [...servers.map(({ pid }) => pid), ...(redisPid === undefined ? [] : [redisPid])]
  }

  /** Connects further users, and returns the growth of both servers in KB per connection. */
  async grow(users: number) {
    const before = await this.#memory()
    await this.#clients.ask('connect', { users })
    await sleep(SETTLE_MS)
    const after = await this.#memory()
    const added = users - this.#users
    this.#users = users
    return {
      heap: (after.heap - before.heap) / 1024 / added,
      resident: (after.resident - before.resident) / 1024 / added,
    }
  }

  async send(): Promise<Run> {
    const [startedUs, startedMs] = [this.#processorUs(), performance.now()]
    await Promise.all([
      this.#clients.ask('receive', { messages: MESSAGES }),
      this.#servers[0]?.ask('send', { messages: MESSAGES, users: this.#users }),
    ])
    return {
      perSecond: MESSAGES / ((performance.now() - startedMs) / 1000),
      usPerMessage: (this.#processorUs() - startedUs) / MESSAGES,
    }
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#servers, this.#clients].map((one) => one.stop()))
  }

  #processorUs(): number {
    return this.#pids.reduce((sum, pid) => sum + processorUs(pid), 0)
  }

  async #memory() {
    const total = { heap: 0, resident: 0 }
    for (const server of this.#servers) {
      total.heap += await server.ask('reachableBytes', undefined)
      total.resident += await server.ask('residentBytes', { collect: true })
    }
    return total
  }
}

function role(name: string): URL {
  return new URL(`./roles/${name}.ts`, import.meta.url)
}

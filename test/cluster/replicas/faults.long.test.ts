/**
 * Five replicas that know only the database's URL work through kills, freezes, crashes of the
 * database and a rolling deploy. The variables KILLS, FREEZES, CRASHES and LOAD (jobs per second
 * and replica) set the size, and PGBOUNCER=1 puts a pooler in transaction mode in between.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Pool } from 'pg'
import { expect, it, onTestFinished } from 'vitest'
import { startPgBouncer } from '../../node/storage/pgbouncer.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { type ReplicaEvent, type ReplicaProcess, startReplica } from './replica-process.ts'

const { CRASHES = '5', FREEZES = '20', KILLS = '100', LOAD = '10', PGBOUNCER } = process.env
const REPLICAS = 5
const STEP_MS = 3_000
/** Every other freeze lasts long enough for the replica to be declared dead. */
const FREEZE_MS = [4_000, 14_000]
const OUTAGE_MS = 2_000
/** After an outage, the replicas reconnect, and then wait for three heartbeats before a verdict. */
const RECOVERY_MS = 15_000
const TICK_MS = 2_000

const now = () => performance.timeOrigin + performance.now()

interface Kill {
  readonly host: string
  readonly atMs: number
}

/** Whether a step is one of `count` that are spread evenly over all steps. */
function isDue(step: number, count: number, offset: number): boolean {
  const share = (at: number) => Math.floor((at * count) / Number(KILLS) + offset)
  return share(step + 1) > share(step)
}

it.runIf(isPostgresNeeded)(
  'replicas lose no job, repeat no tick and fence stale holders',
  async () => {
    const server = await createPostgresServer({ fsync: true })
    await server.start()
    const pooler = PGBOUNCER === '1' ? await startPgBouncer(server.url) : undefined
    const events: ReplicaEvent[] = []
    const start = () => startReplica({ DATABASE_URL: (pooler ?? server).url, LOAD }, events)
    const replicas = Array.from({ length: REPLICAS }, start)
    onTestFinished(async () => {
      await Promise.all(replicas.map((replica) => replica.end()))
      await pooler?.[Symbol.asyncDispose]()
      await server.dispose()
    })
    await Promise.all(replicas.map(({ ready }) => ready))

    const kills: Kill[] = []
    const crashes: number[] = []
    const frozen = new Map<ReplicaProcess, Promise<void>>()
    let freezes = 0
    const oldest = () => replicas.find((replica) => !frozen.has(replica)) as ReplicaProcess
    async function replace(old: ReplicaProcess, signal: NodeJS.Signals): Promise<void> {
      const fresh = start()
      replicas.push(fresh)
      if (signal === 'SIGTERM') await fresh.ready
      await old.end(signal)
      replicas.splice(replicas.indexOf(old), 1)
      await fresh.ready
    }
    for (let step = 0; step < Number(KILLS); step++) {
      const pause = sleep(STEP_MS)
      // The oldest replica is spared on most steps, because only one that has run for six seconds
      // declares another dead.
      const victim = replicas.filter((one) => !frozen.has(one)).at(step % 5 === 0 ? 0 : 1)
      kills.push({ host: victim?.host ?? '', atMs: now() })
      await replace(victim as ReplicaProcess, 'SIGKILL')
      if (isDue(step, Number(FREEZES), 0.5)) {
        // The replica that has just been granted the lock is frozen while it holds it.
        const lastWrite = () => events.findLast(({ what }) => what === 'wrote')
        const token = lastWrite()?.number
        await expect.poll(() => lastWrite()?.number, { interval: 10 }).not.toBe(token)
        const writer = lastWrite()?.host
        const replica = replicas.find((one) => one.host === writer && !frozen.has(one)) ?? oldest()
        replica.signal('SIGSTOP')
        const thaw = sleep(FREEZE_MS[freezes++ % 2]).then(() => {
          replica.signal('SIGCONT')
          frozen.delete(replica)
        })
        frozen.set(replica, thaw)
      }
      if (isDue(step, Number(CRASHES), 0.3)) {
        crashes.push(now())
        await server.stop()
        await sleep(OUTAGE_MS)
        await server.start()
        // A node that starts while its pooler has no server would exit, as it should.
        await expect.poll(() => query((pooler ?? server).url, 'SELECT 1')).toHaveLength(1)
      }
      await pause
    }
    await Promise.all(frozen.values())
    for (const old of [...replicas]) await replace(old, 'SIGTERM')
    for (const replica of replicas) replica.signal('SIGUSR2')
    await sleep(STEP_MS)

    const of = (kind: ReplicaEvent['what']) =>
      events.filter(({ what }) => what === kind).sort((a, b) => a.atMs - b.atMs)
    const lost = () => {
      const finished = new Set(of('finished').map(({ id }) => id))
      return of('accepted').filter(({ id }) => !finished.has(id))
    }
    await expect.poll(lost, { timeout: 120_000, interval: 1_000 }).toEqual([])
    const registered = () => query(server.url, 'SELECT id FROM mpreg.replica')
    await expect.poll(registered, { interval: 1_000 }).toHaveLength(REPLICAS)

    const isNearCrash = (fromMs: number, untilMs: number) =>
      crashes.some((atMs) => atMs <= untilMs && fromMs <= atMs + OUTAGE_MS + RECOVERY_MS)
    const reruns = rerunsAfter(kills, of('began'), of('finished'))
    const undisturbed = reruns.filter(({ fromMs, untilMs }) => !isNearCrash(fromMs, untilMs))
    const ticks = of('tick')
    const due = new Set(ticks.map(({ id }) => Date.parse(id)))
    const missed: number[] = []
    for (let atMs = Math.min(...due); atMs < Math.max(...due) - 30_000; atMs += TICK_MS)
      if (!due.has(atMs)) missed.push(atMs)
    const { grants, refused } = checkFencing(of('asked'), of('wrote'))
    console.log(
      [
        `${kills.length} kills, ${freezes} freezes, ${crashes.length} crashes, a rolling deploy${pooler ? ', through PgBouncer' : ''}`,
        `${of('accepted').length} jobs accepted, none lost`,
        `until a killed replica's job ran again: ${summary(reruns)}`,
        `the same without a database crash nearby: ${summary(undisturbed)}`,
        `${due.size} ticks, and ${missed.length} that fell into an outage and were sent as one`,
        `${grants} grants of the lock, ${refused} stale writes refused`,
      ].join('\n'),
    )
    const firsts = ticks.filter(({ number: attempt }) => attempt === 1).map(({ id }) => id)
    expect(firsts, 'each tick is one message').toEqual([...new Set(firsts)])
    expect(missed.filter((atMs) => !isNearCrash(atMs, atMs + TICK_MS))).toEqual([])
    expect([reruns.length, due.size, grants]).not.toContain(0)
  },
  1_200_000,
)

async function query(url: string, sql: string): Promise<unknown[]> {
  const pool = new Pool({ connectionString: url }).on('error', () => {})
  const { rows } = await pool.query(sql).catch(() => ({ rows: [] }))
  await pool.end()
  return rows
}

/** Returns, for each job that a kill interrupted, the time of the kill and of its next start. */
function rerunsAfter(kills: Kill[], began: ReplicaEvent[], finished: ReplicaEvent[]) {
  const ended = new Set(finished.map(({ host, id }) => `${host} ${id}`))
  const killedAt = new Map(kills.map(({ atMs, host }) => [host, atMs]))
  return [...Map.groupBy(began, ({ id }) => id).values()].flatMap((starts) =>
    starts.flatMap(({ host, id }, index) => {
      const [fromMs, untilMs] = [killedAt.get(host), starts[index + 1]?.atMs]
      if (fromMs === undefined || untilMs === undefined || ended.has(`${host} ${id}`)) return []
      return untilMs > fromMs ? [{ fromMs, untilMs }] : []
    }),
  )
}

function summary(reruns: ReturnType<typeof rerunsAfter>): string {
  const seconds = reruns
    .map(({ fromMs, untilMs }) => (untilMs - fromMs) / 1000)
    .sort((a, b) => a - b)
  if (seconds.length === 0) return 'no jobs'
  const [median, longest] = [seconds[seconds.length >> 1], seconds.at(-1)]
  return `median ${median?.toFixed(1)} s, longest ${longest?.toFixed(1)} s, of ${seconds.length} jobs`
}

/**
 * Plays the writes to a resource that refuses tokens below the highest that it has seen. That keeps
 * stale holders out only if no two holders share a token, and if a holder that asked after another
 * had written has a higher token.
 */
function checkFencing(asked: ReplicaEvent[], writes: ReplicaEvent[]) {
  const holders = new Map<number, string>()
  const highestWhenAsked = new Map<string, number>()
  let [highest, refused] = [0, 0]
  for (const event of [...asked, ...writes].sort((a, b) => a.atMs - b.atMs)) {
    const { id, number: token = 0, what } = event
    if (what === 'asked') {
      highestWhenAsked.set(id, highest)
      continue
    }
    expect(holders.get(token) ?? id, `the holder of token ${token}`).toBe(id)
    expect(token, `the token of ${id}`).toBeGreaterThan(highestWhenAsked.get(id) as number)
    holders.set(token, id)
    if (token < highest) refused++
    highest = Math.max(highest, token)
  }
  return { grants: holders.size, refused }
}

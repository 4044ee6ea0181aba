/**
 * Three replicas are killed in turn while runs with children are cancelled at random moments. The
 * variables WORKFLOWS and KILLS set the size.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import { connectCluster } from '../../../src/client-node.ts'
import { createSeededRandom } from '../../../src/core/base/index.ts'
import { freePorts } from '../../../src/tools/testing/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import type { CancelEvent } from './cancel-program.ts'
import { startReplica } from './replica-process.ts'

const WORKFLOWS = Number(process.env.WORKFLOWS ?? 300)
const KILLS = Number(process.env.KILLS ?? 30)
const KILL_MS = 3_000
const CANCEL_WITHIN_MS = 8_000
/** A step that went on for this long after a confirmed cancellation was not aborted by it. */
const ABORT_MS_MAX = 1_000

it.runIf(isPostgresNeeded)(
  'cancelled runs clean up and end their children through kills',
  async () => {
    const server = await createPostgresServer({ fsync: true })
    onTestFinished(() => server.dispose())
    await server.start()
    const ports = await freePorts(3)
    const events: CancelEvent[] = []
    function start(at: number) {
      const settings = {
        host: '127.0.0.1',
        port: ports[at],
        monitoringEnabled: false,
        logLevel: 'ERROR',
      }
      const SETTINGS = JSON.stringify({ ...settings, databaseUrl: server.url })
      return startReplica('cancel-program.ts', { SETTINGS }, events)
    }
    const replicas = [0, 1, 2].map(start)
    onTestFinished(async () => void (await Promise.all(replicas.map((replica) => replica.kill()))))
    await Promise.all(replicas.map(({ ready }) => ready))
    await using client = await connectCluster({
      seeds: ports.map((port) => `ws://127.0.0.1:${port}`),
    })
    async function persist<T>(request: () => Promise<T>, tries = 200): Promise<T> {
      return request().catch((error: unknown) =>
        tries === 0 ? Promise.reject(error) : sleep(250).then(() => persist(request, tries - 1)),
      )
    }

    const random = createSeededRandom(1, Date.now)
    const cancelledMs = new Map<string, number>()
    async function order(id: string): Promise<void> {
      const run = await persist(() => client.workflows.start('parent', null, { id }))
      await sleep(random.int(CANCEL_WITHIN_MS))
      await persist(() => run.cancel())
      cancelledMs.set(id, Date.now())
    }
    const orders: Promise<void>[] = []
    for (let kill = 0; kill < KILLS; kill++) {
      await replicas[kill % 3]?.ready
      while (orders.length < (WORKFLOWS * (kill + 1)) / KILLS) {
        orders.push(order(`order-${orders.length}`))
        await sleep((KILL_MS * KILLS) / WORKFLOWS)
      }
      await replicas[kill % 3]?.kill()
      replicas[kill % 3] = start(kill % 3)
    }
    await Promise.all([...orders, ...replicas.map(({ ready }) => ready)])

    async function runsOf(workflow: string) {
      const first = await persist(() => client.jobs.list(`workflow.${workflow}`, { limit: 500 }))
      const jobs = [...first.jobs]
      for (let { cursor } = first; cursor !== null;) {
        const page = await client.jobs.list(`workflow.${workflow}`, { limit: 500, cursor })
        jobs.push(...page.jobs)
        cursor = page.cursor
      }
      return jobs
    }
    const notCancelled = async (workflow: string) =>
      (await runsOf(workflow)).filter(({ state }) => state !== 'cancelled')
    await expect
      .poll(() => notCancelled('parent'), { timeout: 180_000, interval: 1_000 })
      .toEqual([])
    expect(await notCancelled('child')).toEqual([])

    const all = [...(await runsOf('parent')), ...(await runsOf('child'))].map(
      ({ job_id }) => job_id,
    )
    const runsWith = (kind: CancelEvent['what']) =>
      new Set(events.flatMap(({ run, what }) => (what === kind ? run : [])))
    expect([...runsWith('began').difference(runsWith('cleaned'))]).toEqual([])
    await expect
      .poll(() => new Set(all).difference(runsWith('hook')).size, { timeout: 120_000 })
      .toBe(0)

    // A step whose worker was killed reports no end.
    const lagsMs = events.flatMap(({ ms, run, what }) =>
      what === 'aborted' || what === 'ended' ? ms - Number(cancelledMs.get(run)) : [],
    )
    const late = lagsMs.filter((ms) => ms > 0).sort((a, b) => a - b)
    const aborts = events.filter(
      ({ run, what }) => what === 'aborted' && cancelledMs.has(run),
    ).length
    console.log(
      `${KILLS} kills, ${cancelledMs.size} runs and ${all.length - cancelledMs.size} children cancelled, ${runsWith('cleaned').size} cleanups. ${aborts} running steps of those runs were aborted, the last one ${late.at(-1) ?? 0} ms after the confirmation`,
    )
    expect(aborts).toBeGreaterThan(WORKFLOWS / 10)
    expect(late.filter((ms) => ms > ABORT_MS_MAX)).toEqual([])
  },
)

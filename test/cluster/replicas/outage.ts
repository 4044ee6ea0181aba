/**
 * Takes the database away from replicas that are at work, and reports what became of that work.
 * Some handlers end during the outage, and more work of each kind becomes due in it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from 'pg'
import { createNode, type Node } from '../../../src/index.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'

export interface Outage {
  readonly kind: 'cut' | 'stall'
  /** With `one`, the replica that does the work loses the database, and the other keeps it. */
  readonly affects: 'all' | 'one'
  readonly seconds: number
}

export interface Outcome {
  /** What ran twice, failed or never ended. */
  readonly wrong: readonly string[]
  /** For each kind of work, how long after the database's return the last piece ran or ended. */
  readonly lateMs: Readonly<Record<string, number>>
}

/** The timeout of the handlers that run during an outage of all. Longer outages outlast it. */
const LEASED = { defaultVisibilityTimeoutSeconds: 15, maxRetries: 0 }
/** No other may time out, and a message that is delivered in vain stays away for that long. */
const PATIENT = { defaultVisibilityTimeoutSeconds: 600, maxRetries: 0 }
/** A replica declares another dead only after it has written heartbeats for six seconds. */
const WARM_UP_MS = 7_000
const LIMIT_MS = 60_000
const DELAYED = 20
const JOBS = 3

/** @param serverUrl The outage gets a database of its own there, so several can run at once. */
export async function suffer(serverUrl: string, outage: Outage): Promise<Outcome> {
  const url = await createDatabase(serverUrl, Object.values(outage).join('_'))
  await using proxy = await TcpProxy.start(url)
  const worker = await startReplica(proxy.url)
  const other = await startReplica(outage.affects === 'all' ? proxy.url : url)
  try {
    const work = new Work(worker, other)
    await work.prepare(outage.affects === 'all' ? LEASED : PATIENT)
    await sleep(WARM_UP_MS)
    await work.begin(outage.seconds)
    proxy[outage.kind]()
    work.handlersMayEnd.resolve()
    await sleep(outage.seconds * 1000)
    proxy.restore()
    return await work.outcome()
  } finally {
    proxy.restore()
    await Promise.all([worker.stop(), other.stop()])
  }
}

class Work {
  readonly handlersMayEnd = Promise.withResolvers<void>()
  readonly #worker: Node
  readonly #other: Node
  /** When each piece of work ran, by its kind and number. */
  readonly #runs = new Map<string, number[]>()
  readonly #wrong: string[] = []

  constructor(worker: Node, other: Node) {
    this.#worker = worker
    this.#other = other
  }

  async prepare(ofHeld: typeof LEASED): Promise<void> {
    const worker = this.#worker
    const options = { onError() {}, concurrency: 5 }
    for (const queue of ['held', 'delayed', 'tick', 'steady'])
      await worker.declareQueue(queue, queue === 'held' ? ofHeld : PATIENT)
    const hold = async (name: string): Promise<string> => {
      this.#ran(name)
      await this.handlersMayEnd.promise
      return 'done'
    }
    worker.consume('held', () => hold('held job'), options)
    worker.consume('steady', ({ payload }) => this.#ran(`steady ${payload}`), options)
    worker.consume('delayed', ({ payload }) => this.#ran(`delayed ${payload}`), options)
    worker.consume('tick', ({ headers }) => this.#ran(`tick ${headers.due_at}`), options)
    const settings = { onError() {}, queue: PATIENT }
    worker.workflow(
      'steps',
      async (run) => {
        await run.step('first', () => hold('held step'))
        return run.step('second', () => this.#ran('step'))
      },
      { ...settings, queue: ofHeld },
    )
    worker.workflow(
      'nap',
      async (run, ms: number) => {
        await run.sleep('nap', ms)
        return run.step('after', () => this.#ran('sleep'))
      },
      settings,
    )
    await worker.anywhere.queues.schedule('tick', 'all', { cron: '* * * * * *', payload: null })
  }

  /** Resolves once the first handlers run. A backlog keeps fetches in flight. */
  async begin(seconds: number): Promise<void> {
    const other = this.#other
    const jobs = [await other.submit('held', 1), await other.workflows.start('steps', null)]
    await until(() => this.#runs.has('held job') && this.#runs.has('held step'))
    const halfMs = seconds * 500
    const nap = await other.workflows.start('nap', halfMs)
    jobs.push(nap)
    // A sleep counts from the moment when it is stored.
    while (!this.#runs.has('sleep') && (await nap.status()).state !== 'suspended') await sleep(10)
    const delaySeconds = halfMs / 1000
    const sends = (queue: string, options = {}) =>
      Promise.all(Array.from({ length: DELAYED }, (_, n) => other.send(queue, n, options)))
    await sends('delayed', { delaySeconds })
    await sends('steady')
    for (const [number, job] of jobs.entries())
      void job
        .result()
        .catch((error) => this.#wrong.push(String(error)))
        .then(() => this.#ran(`result ${number}`))
  }

  async outcome(): Promise<Outcome> {
    const returnedMs = performance.now()
    const since = (kind: string) =>
      [...this.#runs].flatMap(([name, times]) =>
        name.split(' ')[0] === kind ? times.map((atMs) => atMs - returnedMs) : [],
      )
    const nextTickMs = () => since('tick').find((ms) => ms > 0)
    const missing = () => [
      ...(since('result').length < JOBS ? ['result'] : []),
      ...['delayed', 'steady'].filter((kind) => since(kind).length < DELAYED),
      ...(nextTickMs() === undefined ? ['tick'] : []),
    ]
    await until(() => missing().length === 0)
    const twice = [...this.#runs].filter(([, times]) => times.length > 1)
    const kinds = ['steady', 'delayed', 'step', 'sleep', 'result']
    return {
      wrong: [
        ...this.#wrong,
        ...twice.map(([name]) => `${name} ran twice`),
        ...missing().map((name) => `missing: ${name}`),
      ],
      lateMs: {
        ...Object.fromEntries(kinds.map((kind) => [kind, Math.round(Math.max(0, ...since(kind)))])),
        tick: Math.round(nextTickMs() ?? LIMIT_MS),
      },
    }
  }

  #ran(name: string): void {
    this.#runs.set(name, [...(this.#runs.get(name) ?? []), performance.now()])
  }
}

async function until(holds: () => boolean): Promise<void> {
  for (const endMs = performance.now() + LIMIT_MS; !holds() && performance.now() < endMs;)
    await sleep(10)
}

async function createDatabase(serverUrl: string, name: string): Promise<string> {
  const admin = new Client({ connectionString: serverUrl })
  await admin.connect()
  await admin.query(`CREATE DATABASE ${name}`)
  await admin.end()
  return new URL(`/${name}`, serverUrl).href
}

async function startReplica(databaseUrl: string): Promise<Node> {
  const settings = { host: '127.0.0.1', port: 0, logLevel: 'CRITICAL' } as const
  const node = await createNode({ ...settings, databaseUrl, monitoringEnabled: false })
  await node.start()
  return node
}

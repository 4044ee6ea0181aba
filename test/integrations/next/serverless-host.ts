/**
 * A stand-in for a serverless host, which follows the documents of Vercel and AWS Lambda. Requests
 * and the scheduler reach the production deployment. Previews and earlier deployments answer at
 * their own addresses. Nothing tells a deployment that it has been replaced or restored.
 */
import { randomUUID } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { connect } from '../../../src/postgres.ts'
import { type RentedPostgres, rentPostgres } from '../../node/storage/rented-postgres.ts'
import { ageDeployments } from '../../node/worker/age-deployments.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { type Answer, Deployment, type Observations } from './serverless-deployment.ts'

const SECRET = 'of-the-scheduler'

export interface DeployOptions {
  /** The module of an instance, which calls `serve` of serverless-instance.ts. */
  readonly app?: URL
  readonly variables?: Readonly<Record<string, string>>
}

export interface HostOptions extends DeployOptions {
  /** An instance on Vercel serves many requests at a time, and one on Lambda only one. */
  readonly provider?: 'lambda' | 'vercel'
  readonly forMs?: number
  /** The default is ten seconds more than `forMs`. */
  readonly limitMs?: number
  readonly secret?: string
}

/** Starts a database behind a pooler. The delay applies to each direction. */
export async function rentDistantPostgres(delayMs: number): Promise<RentedPostgres> {
  const database = await rentPostgres({ poolers: [{ pool_mode: 'transaction' }] })
  const proxy = await TcpProxy.start(database.url, { delayMs })
  return {
    url: proxy.url,
    adminUrl: database.adminUrl,
    async [Symbol.asyncDispose]() {
      await proxy[Symbol.asyncDispose]()
      await database[Symbol.asyncDispose]()
    },
  }
}

export class ServerlessHost implements Observations {
  log = ''
  readonly kills = { atLimit: 0, atRandom: 0 }
  frozenConnections = 0
  /** Assign an earlier deployment to roll back. */
  production: Deployment
  readonly #folder = mkdtempSync(join(tmpdir(), 'mpreg-serverless-'))
  readonly #effects = join(this.#folder, 'effects')
  readonly #databaseUrl: string
  readonly #options: HostOptions
  readonly #deployments: Deployment[] = []
  #ticking: Promise<unknown> | undefined
  #scheduler: NodeJS.Timeout | undefined

  constructor(databaseUrl: string, options: HostOptions = {}) {
    this.#databaseUrl = databaseUrl
    this.#options = options
    writeFileSync(this.#effects, '')
    this.production = this.#build('production', {})
  }

  deploy(options: DeployOptions = {}): Deployment {
    this.production = this.#build('production', options)
    return this.production
  }

  /** A preview has production's variables, including its database, unless they are given. */
  preview(options: DeployOptions = {}): Deployment {
    return this.#build('preview', options)
  }

  request(...given: Parameters<Deployment['request']>): Promise<Answer> {
    return this.production.request(...given)
  }

  call(...given: Parameters<Deployment['call']>) {
    return this.production.call(...given)
  }

  /** Makes one request of the scheduler. */
  tick(): Promise<Answer> {
    return this.request('/mpreg/work', { headers: { authorization: `Bearer ${SECRET}` } })
  }

  /**
   * The scheduler neither waits for its last request nor repeats one that has failed.
   * @param lateMs Returns the delay of each request.
   */
  startScheduler(everyMs: number, lateMs: () => number = () => 0): void {
    this.stopScheduler()
    const scheduler = setInterval(async () => {
      await sleep(lateMs())
      if (this.#scheduler === scheduler) await this.tick()
    }, everyMs)
    this.#scheduler = scheduler
  }

  stopScheduler(): void {
    clearInterval(this.#scheduler)
    this.#scheduler = undefined
  }

  /** Resolves when every instance is frozen. */
  async frozen(): Promise<void> {
    while (!this.#deployments.every(({ isFrozen }) => isFrozen)) await sleep(20)
  }

  /** Lets the instances sleep for a long time, without waiting for it. */
  passTime(ms: number): Promise<void> {
    return ageDeployments(this.#databaseUrl, ms)
  }

  killOne(): void {
    this.production.killOne()
  }

  slowDownLabels(ms: number): void {
    writeFileSync(`${this.#effects}.slow`, `${ms}`)
  }

  /**
   * Starts and approves orders. Then it checks that all complete, and that no stored step ran
   * again.
   */
  async runOrders(ids: readonly string[]): Promise<void> {
    await using client = await connect(this.#databaseUrl)
    await this.call('shop.order', [ids])
    await this.call('shop.approve', [ids])
    let isDone = false
    const results = Promise.all(ids.map((id) => client.workflows.get('order', id).result()))
    void Promise.allSettled([results]).then(() => (isDone = true))
    while (!isDone) {
      this.#ticking ??= Promise.all([this.tick(), sleep(500)]).finally(
        () => (this.#ticking = undefined),
      )
      await this.#ticking
    }
    const stored = (await results).flat() as string[]
    const latest = new Set(
      new Map(this.effects().map((line) => [line.split('\t')[0], line])).values(),
    )
    expect(new Set(stored).size).toBe(3 * ids.length)
    expect(stored.filter((line) => !latest.has(line))).toEqual([])
  }

  effects(): string[] {
    return readFileSync(this.#effects, 'utf8').split('\n').slice(0, -1)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.stopScheduler()
    await Promise.all(this.#deployments.map((one) => one[Symbol.asyncDispose]()))
    rmSync(this.#folder, { recursive: true, force: true })
  }

  #build(target: 'preview' | 'production', given: DeployOptions): Deployment {
    const { forMs = 8_000, provider = 'vercel', secret = SECRET, ...options } = this.#options
    const ofHost = {
      lambda: {
        AWS_LAMBDA_FUNCTION_NAME: 'shop',
        AWS_LAMBDA_FUNCTION_VERSION: `${this.#deployments.length + 1}`,
      },
      // The id of a deployment does not show its age.
      vercel: {
        VERCEL: '1',
        VERCEL_DEPLOYMENT_ID: `dpl_${randomUUID()}`,
        VERCEL_ENV: target,
        VERCEL_PROJECT_ID: 'prj_shop',
        VERCEL_REGION: 'test',
      },
    }
    const deployment = new Deployment({
      app: given.app ?? options.app ?? new URL('./serverless-app.ts', import.meta.url),
      variables: {
        ...ofHost[provider],
        DATABASE_URL: this.#databaseUrl,
        EFFECTS: this.#effects,
        FOR_MS: `${forMs}`,
        SECRET: secret,
        ...options.variables,
        ...given.variables,
      },
      limitMs: options.limitMs ?? forMs + 10_000,
      requestsPerInstance: provider === 'lambda' ? 1 : 10,
      seen: this,
    })
    this.#deployments.push(deployment)
    return deployment
  }
}

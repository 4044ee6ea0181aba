/**
 * A stand-in for a serverless host. Each instance serves one request at a time. It is frozen after
 * its response and the tasks of `after`, and it is killed at the time limit.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { connect } from '../../../src/postgres.ts'

const INSTANCES_MAX = 3
const SECRET = 'of-the-scheduler'

interface Answer {
  readonly status: number
  readonly text: string
}

export class ServerlessHost {
  log = ''
  readonly kills = { atLimit: 0, atRandom: 0 }
  readonly #folder = mkdtempSync(join(tmpdir(), 'mpreg-serverless-'))
  readonly #effects = join(this.#folder, 'effects')
  readonly #variables: Readonly<Record<string, string>>
  readonly #limitMs: number
  #ticking: Promise<unknown> | undefined
  readonly #instances = new Map<ChildProcess, 'busy' | 'frozen' | 'starting'>()

  constructor(databaseUrl: string, { forMs = 8_000, secret = SECRET } = {}) {
    this.#variables = {
      DATABASE_URL: databaseUrl,
      EFFECTS: this.#effects,
      FOR_MS: `${forMs}`,
      SECRET: secret,
      VERCEL_REGION: 'test',
    }
    this.#limitMs = forMs + 10_000
  }

  /** A request whose instance is killed gets the status 504. */
  async request(path: string, init: RequestInit = {}): Promise<Answer> {
    const instance = await this.#take()
    const { promise, resolve } = Promise.withResolvers<Answer>()
    const limit = setTimeout(() => instance.kill('SIGKILL') && this.kills.atLimit++, this.#limitMs)
    const ended = () => {
      clearTimeout(limit)
      instance.off('message', heard).off('exit', ended)
      resolve({ status: 504, text: '{}' })
    }
    const heard = (message: Answer | 'done') => {
      if (message !== 'done') return resolve(message)
      ended()
      if (instance.kill('SIGSTOP')) this.#instances.set(instance, 'frozen')
    }
    instance
      .on('message', heard)
      .on('exit', ended)
      .send({ init, path }, () => {})
    return promise
  }

  tick(): Promise<Answer> {
    return this.request('/mpreg/work', { headers: { authorization: `Bearer ${SECRET}` } })
  }

  /** Calls a function as a page does, and repeats the call if its instance is killed. */
  async call(fun: string, args: unknown[] = [], kwargs: object = {}) {
    const body = JSON.stringify({ role: 'rpc', u: 'a', cmds: [{ name: 'one', fun, args, kwargs }] })
    const headers = {
      cookie: 'user=ada',
      origin: 'https://shop.test',
      'content-type': 'application/json',
    }
    for (;;) {
      const { status, text } = await this.request('/mpreg/rpc', { method: 'POST', body, headers })
      if (status === 504) continue
      const { error, r } = JSON.parse(text)
      if (error) throw new Error(`${text}\n${this.log}`)
      return r.one
    }
  }

  /** Resolves when every instance is frozen. */
  async frozen(): Promise<void> {
    while ([...this.#instances.values()].some((state) => state !== 'frozen')) await sleep(20)
  }

  killOne(): void {
    if (this.#find('busy')?.kill('SIGKILL')) this.kills.atRandom++
  }

  slowDownLabels(ms: number): void {
    writeFileSync(`${this.#effects}.slow`, `${ms}`)
  }

  /**
   * Starts and approves orders. Then it checks that all complete, and that no stored step ran
   * again.
   */
  async runOrders(ids: readonly string[]): Promise<void> {
    await using client = await connect(this.#variables.DATABASE_URL as string)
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
    return readFileSync(this.#effects, 'utf8').trimEnd().split('\n')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(
      [...this.#instances.keys()].map((one) => one.kill('SIGKILL') && once(one, 'exit')),
    )
    rmSync(this.#folder, { recursive: true, force: true })
  }

  #find(wanted: string): ChildProcess | undefined {
    return [...this.#instances].find(([, state]) => state === wanted)?.[0]
  }

  async #take(): Promise<ChildProcess> {
    while (!this.#find('frozen') && this.#instances.size >= INSTANCES_MAX) await sleep(20)
    const instance = this.#find('frozen') ?? (await this.#start())
    this.#instances.set(instance, 'busy')
    instance.kill('SIGCONT')
    return instance
  }

  async #start(): Promise<ChildProcess> {
    const env = { ...process.env, ...this.#variables }
    const instance = fork(new URL('./serverless-app.ts', import.meta.url), {
      env,
      execArgv: ['--disable-warning=MODULE_TYPELESS_PACKAGE_JSON'],
      silent: true,
    })
    this.#instances.set(instance, 'starting')
    instance.on('exit', () => this.#instances.delete(instance))
    instance.stderr?.on('data', (part) => (this.log += part))
    const [first] = await Promise.race([once(instance, 'message'), once(instance, 'close')])
    expect(first, this.log).toBe('ready')
    return instance
  }
}

/**
 * One deployment on the stand-in for a serverless host. Its code and its variables never change,
 * and it stays reachable after it has been replaced. An instance is frozen while it has no request,
 * and is killed with all its requests when one of them reaches the time limit.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { InstanceMessage } from './serverless-instance.ts'

export interface Answer {
  readonly status: number
  readonly text: string
}

/** What the host has seen of all its deployments. */
export interface Observations {
  log: string
  readonly kills: { atLimit: number; atRandom: number }
  /** The highest number of connections that an instance had open when it was frozen. */
  frozenConnections: number
}

export interface DeploymentInit {
  readonly app: URL
  readonly variables: Readonly<Record<string, string>>
  readonly limitMs: number
  readonly requestsPerInstance: number
  readonly seen: Observations
}

interface Instance {
  readonly child: ChildProcess
  /** Resolves with false if the process has ended instead. */
  readonly started: Promise<boolean>
  requests: number
}

const INSTANCES_MAX = 3
const KILLED: Answer = { status: 504, text: '{}' }

export class Deployment implements AsyncDisposable {
  readonly #init: DeploymentInit
  readonly #instances = new Set<Instance>()
  #lastId = 0
  #leftMs: number | undefined

  constructor(init: DeploymentInit) {
    this.#init = init
  }

  get isFrozen(): boolean {
    return this.#busy === undefined
  }

  /** A request whose instance is killed gets the status 504. */
  async request(path: string, init: RequestInit = {}): Promise<Answer> {
    const { limitMs, seen } = this.#init
    const instance = await this.#take()
    const { child } = instance
    if (!(await instance.started) && child.signalCode === null)
      throw new Error(`an instance could not start:\n${seen.log}`)
    if (!this.#instances.has(instance)) return KILLED
    const id = ++this.#lastId
    const { promise, resolve } = Promise.withResolvers<Answer>()
    const kill = () => this.#kill(instance) && seen.kills.atLimit++
    let limit = setTimeout(kill, limitMs)
    const ended = () => {
      clearTimeout(limit)
      child.off('message', heard).off('exit', ended)
      resolve(KILLED)
    }
    const heard = (message: InstanceMessage) => {
      if (message.kind === 'ready' || message.id !== id) return
      if (message.kind === 'answer' && this.#leftMs !== undefined) {
        clearTimeout(limit)
        limit = setTimeout(kill, this.#leftMs)
        this.#leftMs = undefined
      }
      if (message.kind === 'answer') return resolve({ status: message.status, text: message.text })
      ended()
      if (--instance.requests > 0) return
      seen.frozenConnections = Math.max(seen.frozenConnections, message.connections)
      child.kill('SIGSTOP')
    }
    child
      .on('message', heard)
      .on('exit', ended)
      .send({ id, init, path }, () => {})
    return promise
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
      if (status === KILLED.status) continue
      const { error, r } = JSON.parse(text)
      if (error) throw new Error(`${text}\n${this.#init.seen.log}`)
      return r.one
    }
  }

  /** The next request that is answered reaches its time limit this long afterwards. */
  limitNextRequest(leftMs: number): void {
    this.#leftMs = leftMs
  }

  /** Kills an instance that has a request, if there is one. */
  killOne(): void {
    const instance = this.#busy
    if (instance && this.#kill(instance)) this.#init.seen.kills.atRandom++
  }

  /** Ends the frozen instances, as a host does after a while. The next request starts a new one. */
  evict(): void {
    for (const instance of this.#instances) if (instance.requests === 0) this.#kill(instance)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#instances].map((one) => this.#kill(one) && once(one.child, 'exit')))
  }

  get #busy(): Instance | undefined {
    return [...this.#instances].find(({ requests }) => requests > 0)
  }

  #kill(instance: Instance): boolean {
    return this.#instances.delete(instance) && instance.child.kill('SIGKILL')
  }

  async #take(): Promise<Instance> {
    for (; ; await sleep(20)) {
      const free = [...this.#instances].find((one) => one.requests < this.#init.requestsPerInstance)
      if (free === undefined && this.#instances.size >= INSTANCES_MAX) continue
      const instance = free ?? this.#start()
      instance.requests++
      instance.child.kill('SIGCONT')
      return instance
    }
  }

  #start(): Instance {
    const { app, seen, variables } = this.#init
    const child = fork(app, {
      env: { ...process.env, ...variables },
      execArgv: ['--disable-warning=MODULE_TYPELESS_PACKAGE_JSON'],
      silent: true,
    }).setMaxListeners(0)
    const started = new Promise<boolean>((resolve) =>
      child.once('message', () => resolve(true)).once('close', () => resolve(false)),
    )
    const instance = { child, started, requests: 0 }
    this.#instances.add(instance)
    child.on('exit', () => this.#instances.delete(instance))
    for (const stream of [child.stdout, child.stderr])
      stream?.on('data', (part) => (seen.log += part))
    return instance
  }
}

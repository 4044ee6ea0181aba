/** Runs a system on real processes with default settings, behind a real balancer. */
import { type ChildProcess, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, connect } from '../../../../../src/client-node.ts'
import type { Alert, FabricHealth, Problem } from '../../../../../src/core/wire/index.ts'
import type { SettingsInput } from '../../../../../src/node/app/index.ts'
import { allInstancesOf, type Case } from '../draw-case.ts'
import { type Pager, realPager } from '../pager.ts'
import type { Tally } from '../program.ts'
import { settingsOf } from '../settings.ts'
import { HEALTH, type Sight, type Stage, USER_TIMEOUT_MS, withNames } from '../stage.ts'
import type { Quirk } from '../steps.ts'
import {
  ADDRESSES,
  balancerAddress,
  type Instance,
  instancesOf,
  isEntry,
  isWatched,
  type Service,
  serviceNamed,
} from '../system.ts'
import { type Assignment, HOST, type ServiceMessage } from './assignment.ts'
import { fetchRoute } from './fetch-route.ts'
import { openNetwork, type RealNetwork } from './network.ts'
import { type Stores, startStores } from './stores.ts'

const SOURCES = new URL('../../../../../scripts/load-sources.mjs', import.meta.url).href
const REGISTER = new URL('../../../../../src/register.ts', import.meta.url).href
const SERVICE = join(import.meta.dirname, 'service.ts')
const START_MS = 180_000
/** The time for functions and queues to become known. */
const SETTLE_MS = 5_000
const ANSWER_MS = 5_000
/** The end of a process's output is kept, to explain a crash. */
const OUTPUT_CHARACTERS_MAX = 1_500

type ProblemsAnswer = { readonly health: FabricHealth; readonly problems: readonly Problem[] }

export class RealStage implements Stage {
  readonly #case: Case
  readonly #folder: string
  readonly #stores: Stores
  readonly #network: RealNetwork
  readonly #pager: Pager
  /** A process is removed before it is ended on purpose, so any exit of these is a crash. */
  readonly #running: Map<string, ChildProcess>
  readonly #cleanup: AsyncDisposableStack
  /** The problems of readers lack what only operators may see. */
  readonly #token = randomBytes(32).toString('hex')
  readonly #tallies = new Map<string, Tally>()
  readonly #users = new Map<string, Client>()
  #failure: Error | undefined

  static async open(played: Case): Promise<RealStage> {
    const cleanup = new AsyncDisposableStack()
    // The servers and a frozen process would outlive this one.
    const interrupt = () => void cleanup.disposeAsync().finally(() => process.exit(1))
    for (const signal of ['SIGINT', 'SIGTERM']) {
      process.once(signal, interrupt)
      cleanup.defer(() => void process.off(signal, interrupt))
    }
    try {
      const folder = mkdtempSync(join(tmpdir(), 'mpreg-services-'))
      cleanup.defer(() => rmSync(folder, { recursive: true, force: true }))
      const running = new Map<string, ChildProcess>()
      const serviceOf = (pid: number) =>
        allInstancesOf(played).find(({ name }) => running.get(name)?.pid === pid)?.service
      const stores = await startStores(played, folder, cleanup)
      const network = await openNetwork(played, { folder, cleanup, serviceOf })
      const pager = cleanup.use(await realPager())
      const stage = new RealStage(played, { folder, stores, network, pager, running, cleanup })
      await stage.#startAll()
      return stage
    } catch (error) {
      await cleanup.disposeAsync()
      throw error
    }
  }

  private constructor(played: Case, parts: Parts) {
    this.#case = played
    this.#folder = parts.folder
    this.#stores = parts.stores
    this.#network = parts.network
    this.#pager = parts.pager
    this.#running = parts.running
    this.#cleanup = parts.cleanup
  }

  nowMs(): number {
    return performance.now()
  }

  async pass(ms: number): Promise<void> {
    await sleep(Math.max(0, ms))
    if (this.#failure !== undefined) throw this.#failure
  }

  after(ms: number, work: () => void): void {
    setTimeout(() => this.#cleanup.disposed || work(), ms).unref()
  }

  async visit({ name, transport, work }: Service, id: number): Promise<unknown> {
    if (transport === 'call') return this.#users.get(name)?.call(work, id)
    const origin = this.#network.balancers[name] as string
    return (await fetchRoute(origin, work, id, USER_TIMEOUT_MS)).text()
  }

  async apply(step: Parameters<Stage['apply']>[0]): Promise<void> {
    switch (step.do) {
      case 'start':
        return this.#start(step.instance, step.quirk)
      case 'stop':
        return this.#end(step.instance, 'SIGTERM')
      case 'crash':
        return this.#end(step.instance, 'SIGKILL')
      case 'freeze':
        return void this.#processOf(step.instance).kill('SIGSTOP')
      case 'misbehave':
        return void this.#processOf(step.instance).send(step.quirk)
      case 'breakStore':
        return void (await this.#stores.break(step.fault))
      case 'delayLink':
        return this.#network.delay(step.from, step.to, step.ms)
    }
  }

  async look(): Promise<Sight | undefined> {
    const [listed, alerted] = await Promise.all([
      this.#ask<ProblemsAnswer>('/mgmt/v1/problems'),
      this.#ask<{ readonly active_alerts: readonly Alert[] }>('/alerts'),
    ])
    if (listed === undefined || alerted === undefined) return undefined
    const sight = { problems: listed.problems, alerts: alerted.active_alerts }
    return withNames({ ...sight, pages: this.#pager.pages }, this.#names())
  }

  tallies(): ReadonlyMap<string, Tally> {
    return new Map(this.#tallies)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanup.disposeAsync()
  }

  get #observer(): Instance {
    return allInstancesOf(this.#case)[0] as Instance
  }

  async #startAll(): Promise<void> {
    const { services } = this.#case.system
    const instances = services.flatMap(instancesOf)
    for (const instance of instances) await this.#start(instance)
    for (const endMs = performance.now() + START_MS; ; await this.pass(500)) {
      const health = (await this.#ask<ProblemsAnswer>('/mgmt/v1/problems'))?.health
      if (health?.nodes === instances.length && !health.nodes_pending) break
      if (performance.now() > endMs) throw new Error(`only ${health?.nodes} nodes formed a fabric`)
    }
    for (const entry of services.filter((one) => isEntry(one) && one.transport === 'call')) {
      const { port } = this.#network.portsOf(instancesOf(entry)[0] as Instance)
      const client = await connect({ url: `ws://${HOST}:${port}`, timeoutMs: USER_TIMEOUT_MS })
      this.#cleanup.defer(() => client.close())
      this.#users.set(entry.name, client)
    }
    this.#checkHealth()
    await this.pass(SETTLE_MS)
  }

  #checkHealth(): void {
    for (const instance of allInstancesOf(this.#case)) {
      const { transport } = serviceNamed(this.#case.system, instance.service)
      if (transport !== 'http' || !this.#running.has(instance.name)) continue
      const origin = `http://${HOST}:${this.#network.portsOf(instance).httpPort}`
      fetchRoute(origin, HEALTH.route, 0, USER_TIMEOUT_MS)
        .then((response) => response.text())
        .catch(() => {})
    }
    this.after(HEALTH.everyMs, () => this.#checkHealth())
  }

  async #ask<Answer>(path: string): Promise<Answer | undefined> {
    const { monitoringPort } = this.#network.portsOf(this.#observer)
    try {
      const response = await fetch(`http://${HOST}:${monitoringPort}${path}`, {
        headers: { authorization: `Bearer ${this.#token}` },
        signal: AbortSignal.timeout(ANSWER_MS),
      })
      const answer = (await response.json()) as Answer
      return response.ok ? answer : undefined
    } catch {
      return undefined
    }
  }

  /** Maps each real address to what it is called in virtual time. */
  #names(): Map<string, string> {
    const names = new Map<string, string>()
    for (const instance of allInstancesOf(this.#case)) {
      const { port, url } = this.#network.portsOf(instance)
      names.set(`ws://${HOST}:${port}`, instance.name).set(url, instance.name)
    }
    for (const [service, url] of Object.entries(this.#network.balancers))
      names.set(new URL(url).host, balancerAddress(this.#case.system, service))
    for (const store of ['database', 'redis', 'provider'] as const)
      names.set(new URL(this.#stores.urls[store]).host, ADDRESSES[store])
    return names
  }

  #settingsOf(instance: Instance): SettingsInput {
    const { monitoringPort, port, url } = this.#network.portsOf(instance)
    const seed = this.#network.portsOf(this.#observer).url
    return {
      ...settingsOf(this.#case.system, instance, this.#pager.url),
      ...{ host: HOST, port, monitoringPort, monitoringToken: this.#token },
      ...(url !== seed && { peers: [seed] }),
      ...(url !== `ws://${HOST}:${port}` && { advertisedUrls: [url] }),
    }
  }

  #spawn(instance: Instance, quirk: Quirk | undefined): ChildProcess {
    const { system } = this.#case
    const settings = this.#settingsOf(instance)
    const isPreloaded = isWatched(system, serviceNamed(system, instance.service))
    const assignment: Assignment = {
      ...{ system, instance, quirk, stores: this.#stores.urls },
      balancers: this.#network.balancers,
      httpPort: this.#network.portsOf(instance).httpPort,
      settings: isPreloaded ? undefined : settings,
    }
    const imports = [SOURCES, ...(isPreloaded ? [REGISTER] : [])].map((url) => `--import=${url}`)
    return spawn(process.execPath, [...imports, SERVICE, JSON.stringify(assignment)], {
      cwd: this.#folder,
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
      env: {
        PATH: process.env.PATH,
        NODE_COMPILE_CACHE: join(tmpdir(), 'mpreg-real-compiled'),
        XDG_STATE_HOME: join(this.#folder, 'state'),
        ...(isPreloaded && variablesOf(settings)),
      },
    })
  }

  async #start(instance: Instance, quirk?: Quirk): Promise<void> {
    if (this.#cleanup.disposed) return
    const { name } = instance
    const child = this.#spawn(instance, quirk)
    const ready = Promise.withResolvers<void>()
    const exited = once(child, 'exit')
    let output = ''
    this.#running.set(name, child)
    this.#cleanup.defer(async () => {
      this.#running.delete(name)
      child.kill('SIGKILL')
      await exited
    })
    child.stderr?.setEncoding('utf8').on('data', (text) => {
      output = `${output}${text}`.slice(-OUTPUT_CHARACTERS_MAX)
    })
    child.on('message', (message: ServiceMessage) =>
      message === 'ready' ? ready.resolve() : this.#tallies.set(name, message),
    )
    child.once('exit', (code, signal) => {
      if (!this.#running.delete(name)) return ready.resolve()
      this.#failure ??= new Error(`${name} ended with ${code ?? signal}: ${output}`)
      ready.reject(this.#failure)
    })
    this.after(START_MS, () => ready.reject(new Error(`${name} did not start: ${output}`)))
    await ready.promise
  }

  async #end(instance: Instance, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const child = this.#processOf(instance)
    this.#running.delete(instance.name)
    child.kill(signal)
    await once(child, 'exit')
  }

  #processOf({ name }: Instance): ChildProcess {
    const child = this.#running.get(name)
    if (child === undefined) throw new Error(`${name} is not running`)
    return child
  }
}

interface Parts {
  readonly folder: string
  readonly stores: Stores
  readonly network: RealNetwork
  readonly pager: Pager
  readonly running: Map<string, ChildProcess>
  readonly cleanup: AsyncDisposableStack
}

/** Writes settings as the environment variables that the preload reads. */
function variablesOf(settings: object, prefix = 'MPREG_'): Record<string, string> {
  const snake = (text: string): string => text.replace(/[A-Z]/g, (one) => `_${one.toLowerCase()}`)
  const entries = Object.entries(settings).flatMap(([key, value]) => {
    const name = prefix + (key === 'monitoringToken' ? 'NODE_' : '') + snake(key).toUpperCase()
    if (typeof value !== 'object') return [[name, String(value)]]
    if (key === 'alerting') return [[name, snake(JSON.stringify(value))]]
    if (!Array.isArray(value)) return Object.entries(variablesOf(value, `${name}__`))
    return [[name, typeof value[0] === 'object' ? snake(JSON.stringify(value)) : value.join()]]
  })
  return Object.fromEntries(entries)
}

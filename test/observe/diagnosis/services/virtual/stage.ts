/** Runs a system on simulated nodes, in virtual time. */
import { type Client, connectWith } from '../../../../../src/client.ts'
import type { Env } from '../../../../../src/core/base/index.ts'
import type { Meters } from '../../../../../src/observe/recording/index.ts'
import type { TestFabric } from '../../../../../src/testing.ts'
import { createFabric, simUrl } from '../../../../../src/tools/sim/index.ts'
import { allInstancesOf, type Case } from '../draw-case.ts'
import { askOnNode, serveOnNode } from '../nodes.ts'
import { type Pager, virtualPager } from '../pager.ts'
import { PROVIDER_TIMEOUT_MS, Program, type Surroundings, type Tally } from '../program.ts'
import { settingsOf } from '../settings.ts'
import { DRAIN_MS, HEALTH, type Sight, type Stage, USER_TIMEOUT_MS, withNames } from '../stage.ts'
import type { Quirk, StoreFault } from '../steps.ts'
import {
  ADDRESSES,
  balancerAddress,
  type Instance,
  instancesOf,
  isEntry,
  isWatched,
  type Service,
  type System,
  serviceNamed,
  USUAL_MS,
} from '../system.ts'
import { BAD_GATEWAY, request, VirtualServer, type Way } from './http.ts'
import { about, sleep, type VirtualProcess } from './process.ts'
import { StoreClients } from './stores.ts'

type Staged = Pick<Case, 'seed' | 'steps' | 'system'>

const CROSSING_MS = 0.6
const FORMING_MS_MAX = 120_000
const FROZEN_MS = 3_600_000

export class VirtualStage implements Stage {
  readonly fabric: TestFabric
  readonly #system: System
  readonly #pager: Pager
  /** The index of an instance is that of its node. */
  readonly #instances: readonly Instance[]
  readonly #programs = new Map<string, Program>()
  readonly #servers = new Map<string, VirtualServer>()
  /** The servers behind each service's balancer. The first one gets the next request. */
  readonly #upstreams = new Map<string, VirtualServer[]>()
  readonly #users = new Map<string, Client>()
  readonly #linkDelaysMs = new Map<string, number>()
  readonly #storeFaults: StoreFault[] = []

  /** @param sendsText Serialises every message between nodes, which takes longer. */
  static async open(staged: Staged, { sendsText = false } = {}): Promise<VirtualStage> {
    const { seed, system } = staged
    const instances = allInstancesOf(staged)
    const pager = virtualPager()
    const fabric = await createFabric<Client>(
      { connect: (dial, options) => connectWith(dial, { ...options, timeoutMs: USER_TIMEOUT_MS }) },
      {
        ...{ nodes: instances.length, seed, monitored: true, start: false },
        network: { codecSample: sendsText ? 1 : 0 },
        settings: (index) => settingsOf(system, instances[index] as Instance, pager.url),
      },
    )
    const stage = new VirtualStage(fabric, system, instances, pager)
    try {
      await stage.#startAll()
    } catch (error) {
      await stage[Symbol.asyncDispose]()
      throw error
    }
    return stage
  }

  private constructor(
    fabric: TestFabric,
    system: System,
    instances: readonly Instance[],
    pager: Pager,
  ) {
    this.#pager = pager
    this.fabric = fabric
    this.#system = system
    this.#instances = instances
  }

  /**
   * The first node never stops, so its timers also serve the users, the balancers and the provider.
   */
  get #outside(): Env {
    return this.fabric.env(0)
  }

  nowMs(): number {
    return this.fabric.nowMs
  }

  pass(ms: number): Promise<void> {
    return this.fabric.advance(ms)
  }

  after(ms: number, work: () => void): void {
    this.#outside.timers.after(ms, work)
  }

  async visit({ name, transport, work }: Service, id: number): Promise<unknown> {
    if (transport === 'call') return this.#users.get(name)?.call(work, id)
    return this.#requestFromOutside(this.#wayTo(name, CROSSING_MS), work, id)
  }

  async apply(step: Parameters<Stage['apply']>[0]): Promise<void> {
    switch (step.do) {
      case 'start':
        return this.#start(step.instance, step.quirk)
      case 'stop':
        return this.#stop(step.instance)
      case 'crash':
        return this.#crash(step.instance)
      case 'freeze':
        return this.fabric.stall(this.#indexOf(step.instance), FROZEN_MS)
      case 'misbehave':
        return this.#programs.get(step.instance.name)?.misbehave(step.quirk)
      case 'breakStore':
        return void this.#storeFaults.push(step.fault)
      case 'delayLink':
        return this.#delayLink(step.from, step.to, step.ms)
    }
  }

  async look(): Promise<Sight> {
    const alerts = this.fabric.node(0).debugAlerts() ?? []
    const sight = { problems: this.fabric.problems(0), alerts, pages: [...this.#pager.pages] }
    if (sight.problems.length + alerts.length === 0) return sight
    return withNames(sight, new Map(this.#instances.map(({ name }, at) => [simUrl(at), name])))
  }

  tallies(): ReadonlyMap<string, Tally> {
    return new Map(this.#programs.entries().map(([name, { tally }]) => [name, tally]))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.fabric.close()
    this.#pager[Symbol.dispose]()
  }

  async #startAll(): Promise<void> {
    const { fabric } = this
    const { services } = this.#system
    for (const instance of services.flatMap(instancesOf)) await fabric.settle(this.#start(instance))
    if (!(await fabric.until(() => fabric.converged(), FORMING_MS_MAX, 1_000)))
      throw new Error(`the nodes did not form a fabric: ${fabric.disagreements().slice(0, 3)}`)
    for (const entry of services.filter((one) => isEntry(one) && one.transport === 'call')) {
      const [first] = instancesOf(entry)
      this.#users.set(entry.name, await fabric.client(this.#indexOf(first as Instance)))
    }
    this.#outside.timers.every(HEALTH.everyMs, () => {
      for (const { accept } of [...this.#upstreams.values()].flat())
        void this.#requestFromOutside(accept, HEALTH.route, 0)
    })
  }

  #indexOf({ name }: Instance): number {
    return this.#instances.findIndex((one) => one.name === name)
  }

  async #start(instance: Instance, quirk?: Quirk): Promise<void> {
    const { name, service } = instance
    const index = this.#indexOf(instance)
    await this.fabric.starting(index)
    const node = this.fabric.node(index)
    const meters = node.debugMeters() as Meters
    const process: VirtualProcess = { service, node, meters, env: this.fabric.env(index) }
    const program = new Program(this.#system, service, this.#surroundingsOf(process, index))
    this.#programs.set(name, program)
    if (quirk !== undefined) program.misbehave(quirk)
    await serveOnNode(node, program)
    if (program.service.transport !== 'http') return
    const server = new VirtualServer(process, async ({ id, route }) =>
      route === HEALTH.route ? {} : program.serve(id),
    )
    this.#servers.set(name, server)
    this.#upstreams.getOrInsert(service, []).push(server)
  }

  async #stop(instance: Instance): Promise<void> {
    if (this.#leaveBalancer(instance)) await sleep(this.#outside, DRAIN_MS)
    // The node of a watched process ends with it, and does not stop in order.
    if (!isWatched(this.#system, serviceNamed(this.#system, instance.service)))
      await this.fabric.stopping(this.#indexOf(instance))
    this.#crash(instance)
  }

  /** A balancer passes a request on if the connection is refused, so it skips a dead server. */
  #crash(instance: Instance): void {
    this.fabric.crash(this.#indexOf(instance))
    this.#leaveBalancer(instance)
    this.#servers.get(instance.name)?.reset()
  }

  #leaveBalancer({ name, service }: Instance): boolean {
    const servers = this.#upstreams.get(service)
    const others = servers?.filter((one) => one !== this.#servers.get(name))
    if (others !== undefined) this.#upstreams.set(service, others)
    return others !== undefined
  }

  #delayLink(from: string, to: string, ms: number): void {
    this.#linkDelaysMs.set(`${from} ${to}`, ms)
    const indexesOf = (name: string): number[] =>
      this.#instances.flatMap(({ service }, at) => (service === name ? [at] : []))
    for (const one of indexesOf(from))
      for (const other of indexesOf(to)) {
        this.fabric.conditions(one, other, { latency: ms })
        this.fabric.conditions(other, one, { latency: ms })
      }
  }

  #surroundingsOf(process: VirtualProcess, index: number): Surroundings {
    const { env, node, service } = process
    const stores = new StoreClients(process, this.#storeFaults)
    return {
      nowMs: () => env.clock.monotonic(),
      random: () => env.random.next(),
      sleep: (ms) => sleep(env, ms),
      compute: (ms) => this.fabric.stall(index, ms),
      ask: (callee, id, timeoutMs) => {
        if (callee.transport !== 'http') return askOnNode(node, callee, id, timeoutMs)
        const delayMs = this.#linkDelaysMs.get(`${service} ${callee.name}`) ?? CROSSING_MS
        const host = balancerAddress(this.#system, callee.name)
        const way = this.#wayTo(callee.name, delayMs)
        return request(process, way, { host, route: callee.work, id, timeoutMs })
      },
      connect: () => stores.connect(),
      readRedis: () => stores.readRedis(),
      askProvider: () =>
        request(process, this.#provider, {
          ...{ host: ADDRESSES.provider, route: 'POST /payments', id: 0 },
          timeoutMs: PROVIDER_TIMEOUT_MS,
        }),
    }
  }

  /** Returns the way through the balancer of a service, which uses its servers in turn. */
  #wayTo(service: string, delayMs: number): Way {
    return (sent, reply) => {
      let hangUp: (() => void) | undefined
      this.after(delayMs, () => {
        const servers = this.#upstreams.get(service) ?? []
        const server = servers.shift()
        if (server === undefined) return this.after(delayMs, () => reply(BAD_GATEWAY))
        servers.push(server)
        hangUp = server.accept(sent, (answer) => this.after(delayMs, () => reply(answer)))
      })
      return () => this.after(delayMs, () => hangUp?.())
    }
  }

  readonly #provider: Way = (_, reply) => {
    const env = this.#outside
    let ms = about(env, USUAL_MS.provider)
    let status = 200
    for (const fault of this.#storeFaults) {
      if (fault.is === 'slowProvider') ms += fault.ms
      if (fault.is === 'failingProvider' && env.random.next() < fault.share) status = 503
    }
    return env.timers.after(ms, () => reply({ status, body: { isPaid: status === 200 } }))
  }

  #requestFromOutside(way: Way, route: string, id: number): Promise<unknown> {
    return new Promise((resolve) => {
      const hangUp = way({ route, id }, (answer) => {
        cancel()
        resolve(answer)
      })
      const cancel = this.#outside.timers.after(USER_TIMEOUT_MS, hangUp)
    })
  }
}

/** Makes the requests of one seed, one after another, and records what was confirmed. */
import type { Env } from '../../../src/core/base/index.ts'
import { isEncryptionError } from '../../../src/index.ts'
import { pause } from '../workflows/generated/worlds.ts'
import { type Application, taskOf } from './application.ts'
import { type Fleet, unlessUnknown } from './fleet.ts'
import { describeItem, type History, type Task } from './history.ts'
import type { Operator } from './operator.ts'
import { type Action, drawScript, type Item } from './script.ts'
import type { Host, SiteOptions } from './set-ups.ts'

export interface Stage extends SiteOptions {
  readonly application: Application
  readonly env: Env
  readonly fleet: Fleet
  readonly operator: Operator
}

export class Player {
  readonly #stage: Stage
  readonly #history: History

  constructor(stage: Stage, history: History) {
    this.#stage = stage
    this.#history = history
  }

  async play(): Promise<void> {
    for (const action of drawScript(this.#history.seed))
      if (this.#history.violations.length === 0) await this.#act(action)
  }

  /** A last event for each key shows which orders are still alive. */
  async closeOrders(): Promise<void> {
    const { requests } = this.#history
    const orders = requests.filter(({ name }) => name === 'order.placed' || name === 'start')
    for (const order of new Map(orders.map((one) => [one.key, one])).values())
      await this.#request([
        { ...order, n: requests.length, name: 'order.closed', way: 'step', trouble: 'none' },
      ])
  }

  async #act(action: Action): Promise<unknown> {
    const { encryption, env, fleet, operator } = this.#stage
    switch (action.kind) {
      case 'request':
        return this.#request(action.items)
      case 'pause':
        return pause(env, action.ms)
      case 'stop':
        // The next request then meets the first moments of the stop.
        await fleet.deployed()
        return fleet.deploy(action.process)
      case 'meetStop':
        return this.#meetStop(action.roundTrips)
      case 'retry':
        return this.#history.failures.length > 0 && operator.retryRuns({ tenant: action.tenant })
      case 'loseKey':
        if (encryption === undefined) return
        this.#history.note(`${action.tenant} loses its key`)
        this.#history.unreadable.add(action.tenant)
        // A process that keeps running would remember the key for a minute.
        return fleet.deploy(this.#history.seed)
    }
  }

  /** A stop is short, so its moments are counted in round trips. */
  async #meetStop(roundTrips: number): Promise<void> {
    const { env, fleet } = this.#stage
    if (!(await Promise.race([fleet.nextStop, pause(env, 1_500).then(() => false)]))) return
    for (let count = 0; count < roundTrips; count++)
      await fleet.ask((host) => host.job('tasks', 'none').status())
  }

  async #request(items: readonly [Item, ...Item[]]): Promise<void> {
    const { fleet } = this.#stage
    const history = this.#history
    const [first] = items
    const followsRename = fleet.version > 0
    const target = first.name === 'signal' ? this.#orderOf(first) : undefined
    const lacksKey = (error: unknown) =>
      history.unreadable.has(first.tags.tenant) && isEncryptionError(error)
    for (const item of items) history.note(describeItem(item))
    const isConfirmed = await fleet
      .ask((host) => this.#call(host, items, target), lacksKey)
      .catch((error: unknown) => {
        const text = `#${first.n} was refused again and again: ${error}`
        if (!lacksKey(error)) history.violations.push({ rule: 4, text })
        return false
      })
    history.note(`#${first.n} is ${isConfirmed ? 'confirmed' : 'refused'}`)
    for (const item of items)
      history.requests.push({ ...item, isConfirmed, followsRename, target: target?.run })
  }

  /** Resolves with whether the call was confirmed. Each has an id, so that it can be repeated. */
  async #call(host: Host, items: readonly [Item, ...Item[]], target?: Task): Promise<boolean> {
    const [item] = items
    const { key, name, tags } = item
    const id = idOf(item)
    switch (name) {
      case 'signal':
        if (target === undefined) return false
        return host.workflows
          .get('order', target.runId)
          .signal(name, item, { id })
          .catch(unlessUnknown)
      case 'start':
        await host.workflows.start('order', item, { id: key, tags })
        break
      case 'startOrSignal': {
        const signal = { signal: 'chat.said', value: item, signalId: id }
        await host.workflows.startOrSignal('chat', item, { id: key, tags, ...signal })
        break
      }
      case 'submit': {
        const task = taskOf('tasks', { id, tags }, item)
        await host.submit('tasks', task, { messageId: id, orderKey: key, tags })
        break
      }
      case 'erase':
        await this.#erase(host, item)
        break
      default:
        await host.events.sendMany(
          items.map((data) => ({ name, data, id: idOf(data), tags: data.tags })),
        )
    }
    return true
  }

  async #erase(host: Host, item: Item): Promise<void> {
    const tags = { tenant: item.tags.tenant }
    await host.erase({ tags }, { cleanupMs: 1_000 })
    for (const { id, workflow } of (await host.workflows.list({ tags })).runs)
      this.#history.violations.push({
        rule: 1,
        text: `#${item.n} has left run ${id} of '${workflow}'`,
      })
  }

  /** Returns the latest order of the key that has shown its id in a step. */
  #orderOf({ key }: Item): Task | undefined {
    const { effects, failures } = this.#history
    return [...failures, ...effects].findLast(
      ({ item, run, workflow }) => workflow === 'order' && item.n === run && item.key === key,
    )
  }
}

function idOf({ n, seed }: Item): string {
  return `${seed}.${n}`
}

/** The workflows that all seeds share. Their steps write what they do into each seed's history. */
import type { Env } from '../../../src/core/base/index.ts'
import {
  NonRetryableError,
  type RunContext,
  type TriggerOptions,
  type WorkflowOptions,
} from '../../../src/index.ts'
import { pause } from '../workflows/generated/worlds.ts'
import { describeRun, type History, type Task } from './history.ts'
import type { Item } from './script.ts'
import type { Host } from './set-ups.ts'

const LIMIT = { name: 'provider', concurrency: 3 }
/** The runs of a key then do their steps in the order in which they were started. */
const IN_TURN = { maxOpenPerKey: 1 }
const ORDER_SIGNALS = ['order.noted', 'order.closed', 'user.moved', 'signal']

export class Application {
  /** Whether the operator has ended all troubles. */
  isRepaired = false
  /** The ids of the exports that wait for the operator. */
  readonly stuck = new Set<string>()
  readonly #env: Env
  readonly #histories: ReadonlyMap<number, History>
  /** A step may be repeated with its idempotency key, which makes no second effect. */
  readonly #done = new Set<string>()

  constructor(env: Env, histories: readonly History[]) {
    this.#env = env
    this.#histories = new Map(histories.map((one) => [one.seed, one]))
  }

  /** The first deploy after version 0 renames a workflow, and each one changes a debounce. */
  async deploy(host: Host, version: number): Promise<void> {
    const debounce = { quietMs: version % 2 === 0 ? 600 : 150, maxMs: 900 }
    const batch = { max: 4, maxMs: 700 }
    const byKey = { key: 'key', fairKey: 'key' }
    const audit = version === 0 ? 'audit' : 'audit-2'
    await host.declareQueue('tasks')
    host.consume<Task>('tasks', ({ messageId, payload }) => this.#perform([payload], messageId))
    await Promise.all([
      define(host, 'task', (run, tasks: Task[]) => this.#step(run, 'work', tasks)),
      this.defineOrder(host, 'order').ready,
      define(host, 'chat', (run, item: Item) => this.#chat(run, item), {
        on: { event: 'chat.said', key: 'key' },
        receives: 'chat.said',
        cancelOn: 'chat.left',
      }),
      define(host, 'index', this.#single('index'), {
        on: ['page.edited', 'page.moved'].map((event) => ({ event, ...byKey, debounce })),
        cancelOn: 'page.deleted',
        queue: IN_TURN,
      }),
      define(host, 'digest', this.#batch('digest'), {
        on: { event: 'row.added', ...byKey, batch },
        queue: IN_TURN,
      }),
      define(host, 'bill', this.#batch('bill'), {
        on: { event: 'api.used', fairKey: 'tags.tenant', batch },
        queue: IN_TURN,
      }),
      define(host, 'export', this.#single('export'), {
        on: { event: 'export.asked', key: 'key', fairKey: 'tags.tenant' },
        queue: { ...IN_TURN, maxSizePerKey: 1 },
      }),
      this.defineAudit(host, audit, version === 0 ? 2 : 1_000),
    ])
  }

  defineAudit(host: Host, name: string, maxSize: number): Promise<void> {
    return define(host, name, this.#single(name), { on: 'login.seen', queue: { maxSize } })
  }

  defineOrder(host: Host, name: 'order' | 'shipment', more?: Pick<WorkflowOptions, 'queue'>) {
    const triggers: TriggerOptions = {
      on: { event: 'order.placed', key: 'key' },
      receives: ['order.noted', 'order.closed', { event: 'user.moved', match: 'user' }],
      cancelOn: ['order.paid', { event: 'user.deleted', match: 'user' }],
    }
    const work = (run: RunContext, item: Item) => this.#order(name, run, item)
    return host.workflow<Item>(name, work, { onError() {}, ...triggers, ...more })
  }

  async #order(workflow: string, run: RunContext, first: Item): Promise<void> {
    try {
      for (let [count, item] = [0, first]; ; count++) {
        await this.#handle(run, `work-${count}`, taskOf(workflow, run, first, item))
        if (item.name === 'order.closed') return
        item = (await run.waitFor(ORDER_SIGNALS, { step: `wait-${count}` })).value as Item
      }
    } catch (error) {
      if (run.isCancelled)
        await run.step('clean up', () => {
          const task = taskOf(workflow, run, first)
          this.#note(task, 'is cancelled').cancellations.push(task)
        })
      throw error
    }
  }

  async #chat(run: RunContext, first: Item): Promise<unknown> {
    for (let count = 0; ; count++) {
      const item = (await run.waitFor('chat.said', { step: `wait-${count}` })) as Item
      await this.#handle(run, `work-${count}`, taskOf('chat', run, first, item))
      if (item.next !== 'waits') return item.next === 'ends' ? null : run.continueAsNew(first)
    }
  }

  #single(workflow: string) {
    return async (run: RunContext, item: Item): Promise<void> => {
      if (item.trouble === 'sticks') {
        await run.step('stick', () => void this.stuck.add(run.id))
        await run.waitFor('help')
      }
      await this.#handle(run, 'work', taskOf(workflow, run, item))
    }
  }

  #batch(workflow: string) {
    return (run: RunContext, items: [Item, ...Item[]]): Promise<unknown> => {
      const tasks = items.map((item) => taskOf(workflow, run, items[0], item))
      return items[0].way === 'child'
        ? run.child('work', 'task', tasks)
        : this.#step(run, 'work', tasks)
    }
  }

  async #handle(run: RunContext, name: string, task: Task): Promise<unknown> {
    const { key, way } = task.item
    if (way === 'child') return run.child(name, 'task', [task])
    if (way === 'job') return run.job(name, 'tasks', task, { orderKey: key })
    if (way === 'sleep') await run.sleep(`before-${name}`, 150)
    return this.#step(run, name, [task])
  }

  #step(run: RunContext, name: string, tasks: readonly Task[]): Promise<unknown> {
    const way = tasks[0]?.item.way
    const work = async ({ idempotencyKey }: { readonly idempotencyKey: string }) => {
      try {
        this.#perform(tasks, idempotencyKey)
      } finally {
        // Events, erasures and stops then meet a step that is about to complete or fail.
        if (way === 'slow' || way === 'limit') await pause(this.#env, 100)
      }
    }
    return run.step(name, work, { limit: way === 'limit' ? LIMIT : undefined })
  }

  #perform(tasks: readonly Task[], idempotencyKey: string): void {
    if (this.#done.has(idempotencyKey)) return
    if (tasks.some((task) => this.#fails(task))) {
      for (const task of tasks) this.#note(task, `fails on #${task.item.n}`).failures.push(task)
      throw new NonRetryableError('the provider is down')
    }
    this.#done.add(idempotencyKey)
    for (const task of tasks) {
      const effect = { ...task, followsRepair: this.isRepaired }
      this.#note(task, `handles #${task.item.n}`).effects.push(effect)
    }
  }

  #fails({ item }: Task): boolean {
    const { failures } = this.#histories.get(item.seed) as History
    return item.trouble === 'fails' && !failures.some((one) => one.item.n === item.n)
  }

  #note(task: Task, text: string): History {
    const history = this.#histories.get(task.item.seed) as History
    history.note(`  ${describeRun(task)} ${text}`)
    return history
  }
}

function define<Input>(
  host: Host,
  name: string,
  work: (run: RunContext, input: Input) => unknown,
  options: Pick<WorkflowOptions, 'queue'> & TriggerOptions = {},
): Promise<void> {
  return host.workflow<Input>(name, work, { onError() {}, ...options }).ready
}

export function taskOf(
  workflow: string,
  { id, tags }: Pick<RunContext, 'id' | 'tags'>,
  first: Item,
  item: Item = first,
): Task {
  return { workflow, run: first.n, runId: id, runTags: tags, item }
}

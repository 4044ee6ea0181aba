/** Draws what the two tenants of one seed ask of the application, and what happens to them. */
import { createSeededRandom, type Random } from '../../../src/core/base/index.ts'

/** The names with a dot are events. A name that is repeated is drawn more often. */
const SUBJECTS = {
  order: [
    ...['order.placed', 'order.noted', 'order.noted', 'order.paid'],
    ...['user.moved', 'user.deleted', 'signal', 'signal'],
  ],
  chat: ['chat.said', 'chat.said', 'chat.said', 'chat.said', 'startOrSignal', 'chat.left'],
  page: ['page.edited', 'page.edited', 'page.edited', 'page.moved', 'page.moved', 'page.deleted'],
  usage: ['row.added', 'api.used', 'api.used'],
  export: ['export.asked', 'export.asked', 'export.asked', 'login.seen', 'submit'],
} as const
const WAYS = ['step', 'step', 'step', 'slow', 'limit', 'child', 'job', 'sleep'] as const
const COLLECTED: readonly string[] = ['page.edited', 'row.added', 'api.used']

type Subject = keyof typeof SUBJECTS

/** One request of a tenant. It is also the data of its event, signal or job. */
export interface Item {
  readonly seed: number
  /** The place among the requests of its seed, which are made one after another. */
  readonly n: number
  readonly name: (typeof SUBJECTS)[Subject][number] | 'erase' | 'order.closed' | 'start'
  readonly tags: { readonly tenant: string; readonly agent: string }
  /** Keys and users have the same ids, as the rows of two tables do. */
  readonly key: string
  readonly user: string
  /** How a run does the work. */
  readonly way: (typeof WAYS)[number]
  /** The first attempt fails its run, or an export keeps its slot until an operator helps. */
  readonly trouble: 'fails' | 'none' | 'sticks'
  /** What a chat does after this message. */
  readonly next: 'continues' | 'ends' | 'waits'
}

export type Action =
  | { readonly kind: 'request'; readonly items: readonly [Item, ...Item[]] }
  | { readonly kind: 'loseKey' | 'retry'; readonly tenant: string }
  | { readonly kind: 'pause'; readonly ms: number }
  | { readonly kind: 'meetStop'; readonly roundTrips: number }
  | { readonly kind: 'stop'; readonly process: number }

export function drawScript(seed: number): Action[] {
  return new Script(seed).draw()
}

class Script {
  readonly #seed: number
  readonly #random: Random
  readonly #items: Item[] = []

  constructor(seed: number) {
    this.#seed = seed
    this.#random = createSeededRandom(seed, () => 0)
  }

  /** A seed has few subjects and keys, so that its requests meet each other. */
  draw(): Action[] {
    const all: Subject[] = ['order', 'order', 'chat', 'chat', 'page', 'usage', 'export']
    const [main, other] = [this.#pick(all), this.#pick(all)]
    const actions: Action[] = [{ kind: 'pause', ms: this.#random.int(4_000) }]
    for (let left = 6 + this.#random.int(6); left > 0; left--) {
      const subject = this.#chance(0.85) ? main : other
      const tenant = `${this.#seed}${this.#chance(subject === 'usage' ? 0.5 : 0.75) ? 'a' : 'b'}`
      if (this.#chance(0.5)) actions.push({ kind: 'pause', ms: this.#pick([1, 10, 100, 400]) })
      if (this.#chance(0.02)) actions.push({ kind: 'stop', process: this.#random.int(2) })
      else if (this.#chance(0.2))
        actions.push({ kind: 'meetStop', roundTrips: this.#random.int(8) })
      actions.push(this.#request(subject, tenant))
      if (this.#chance(0.1)) actions.push({ kind: 'retry', tenant })
      if (this.#chance(0.015)) actions.push({ kind: 'loseKey', tenant })
      if (this.#chance(0.03))
        actions.push({ kind: 'request', items: [this.#item('erase', tenant, '')] })
    }
    return actions
  }

  #request(subject: Subject, tenant: string): Action {
    // Both tenants edit the same pages.
    const key = `${subject === 'page' ? this.#seed : tenant}-${this.#pick([1, 1, 1, 2])}`
    const name = this.#name(subject, tenant, key)
    const isBurst = name.includes('.') && this.#chance(0.12)
    const length = isBurst ? 1 + this.#random.int(COLLECTED.includes(name) ? 12 : 2) : 0
    const item = () => this.#item(name, tenant, key)
    return { kind: 'request', items: [item(), ...Array.from({ length }, item)] }
  }

  #name(subject: Subject, tenant: string, key: string): Item['name'] {
    const own = this.#items.filter(({ tags }) => tags.tenant === tenant)
    if (subject === 'order' && !own.some((one) => one.key === key))
      return this.#pick(['order.placed', 'order.placed', 'start'])
    const name = this.#pick<Item['name']>(SUBJECTS[subject])
    // Only an event may use the id of an erased run at once.
    return name === 'startOrSignal' && own.some((one) => one.name === 'erase') ? 'chat.said' : name
  }

  #item(name: Item['name'], tenant: string, key: string): Item {
    const sticks = name === 'export.asked' && this.#chance(0.25)
    const fails = name !== 'submit' && this.#chance(0.15)
    const item: Item = {
      seed: this.#seed,
      n: this.#items.length,
      name,
      tags: { tenant, agent: this.#chance(0.85) ? 'ada' : 'bob' },
      key,
      user: name === 'start' ? 'nobody' : `${tenant}-${this.#pick([1, 2])}`,
      way: this.#pick(WAYS),
      trouble: sticks ? 'sticks' : fails ? 'fails' : 'none',
      next: this.#pick(['waits', 'waits', 'ends', 'continues']),
    }
    this.#items.push(item)
    return item
  }

  #chance(share: number): boolean {
    return this.#random.next() < share
  }

  #pick<T>(all: readonly T[]): T {
    return this.#random.pick(all) as T
  }
}

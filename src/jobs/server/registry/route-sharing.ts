/**
 * Distributes the publications on a topic pattern among several queues: a strategy chooses one
 * queue for each publication. The queues of one node are asked in turn, so the choice is remembered
 * until the next publication. If several nodes serve the queues, they make the choice together.
 */
import type { Random } from '../../../core/base/index.ts'
import { MpregError } from '../../../core/wire/index.ts'
import type { PostgresQueueStore } from '../../storage/index.ts'
import type { RouteShare, RouteStrategy } from '../../wire/index.ts'

/** A topic cannot be routed to a queue. */
export class QueueRouteError extends MpregError {
  override readonly name = 'QueueRouteError'
  readonly code = 'invalid_queue_route'
}

/** What a strategy knows about the queues. */
export interface SharingQueues {
  loadOf(queue: string): { readonly waiting: number; readonly isFull: boolean }
  /** Whether a queue has recently accepted a message with this key. */
  isRepeated(queue: string, repeatKey: string): boolean
}

interface Member {
  readonly queue: string
  readonly share: RouteShare
  /** The queue's current credit in the weighted round robin. */
  credit: number
}

interface Group {
  /** The members, sorted by queue name. */
  members: readonly Member[]
  repeatKey: string | undefined
  chosen: string | undefined
}

const ROUTE_STRATEGIES: readonly RouteStrategy[] = [
  'fanout_all',
  'round_robin',
  'priority_weighted',
  'load_balanced',
  'random_selection',
]

/** @throws {QueueRouteError} If the strategy, priority or weight is invalid. */
export function checkShare({ priority, strategy, weight }: RouteShare): void {
  if (!ROUTE_STRATEGIES.includes(strategy)) {
    throw new QueueRouteError(
      `strategy must be one of ${ROUTE_STRATEGIES.join(', ')}, got ${JSON.stringify(strategy)}`,
    )
  }
  if (!Number.isSafeInteger(priority))
    throw new QueueRouteError(`priority must be a whole number, got ${JSON.stringify(priority)}`)
  if (!(weight > 0 && weight < Number.POSITIVE_INFINITY)) {
    throw new QueueRouteError(`weight must be a number above 0, got ${JSON.stringify(weight)}`)
  }
}

/** @throws {QueueRouteError} If a new route has an option that its strategy does not use. */
export function checkShareIsUsed({ priority, strategy, weight }: RouteShare): void {
  if (priority !== 0 && strategy !== 'priority_weighted') {
    throw new QueueRouteError(
      "the priority of a route chooses among queues, and needs the strategy 'priority_weighted'",
    )
  }
  if (weight !== 1 && strategy === 'fanout_all')
    throw new QueueRouteError("the weight of a route needs a strategy, such as 'round_robin'")
}

export class RouteSharing {
  readonly #random: Pick<Random, 'next'>
  readonly #queues: SharingQueues
  /**
   * Makes one choice for all nodes that serve the queues. It is undefined if the queues are local.
   */
  readonly #chooseTogether: PostgresQueueStore['choose'] | undefined
  /** The groups, by strategy and pattern. */
  readonly #groups = new Map<string, Group>()

  constructor(
    random: Pick<Random, 'next'>,
    queues: SharingQueues,
    chooseTogether?: PostgresQueueStore['choose'],
  ) {
    this.#random = random
    this.#queues = queues
    this.#chooseTogether = chooseTogether
  }

  add(pattern: string, queue: string, share: RouteShare): void {
    const members = [...this.#others(pattern, queue, share), { queue, share, credit: 0 }]
    members.sort((a, b) => (a.queue < b.queue ? -1 : 1))
    this.#groups.set(keyOf(pattern, share), { members, repeatKey: undefined, chosen: undefined })
  }

  remove(pattern: string, queue: string, share: RouteShare): void {
    const key = keyOf(pattern, share)
    const members = this.#others(pattern, queue, share)
    if (members.length === 0) this.#groups.delete(key)
    else this.#groups.set(key, { members, repeatKey: undefined, chosen: undefined })
  }

  #others(pattern: string, queue: string, share: RouteShare): Member[] {
    const group = this.#groups.get(keyOf(pattern, share))
    return group?.members.filter((member) => member.queue !== queue) ?? []
  }

  /** Whether a queue is the one that gets a publication. */
  isChosen(
    pattern: string,
    queue: string,
    share: RouteShare,
    repeatKey: string,
  ): boolean | Promise<boolean> {
    const key = keyOf(pattern, share)
    const group = this.#groups.get(key)
    if (group === undefined) return false
    if (this.#chooseTogether !== undefined) {
      const chosen = this.#chooseTogether(key, repeatKey, (state) =>
        this.#chooseAfter(group.members, share.strategy, state),
      )
      return chosen.then((name) => name === queue)
    }
    if (group.repeatKey !== repeatKey) {
      group.repeatKey = repeatKey
      // A repeated publication goes to the queue that has it, which does not add it again.
      const holder = group.members.find((one) => this.#queues.isRepeated(one.queue, repeatKey))
      group.chosen = holder?.queue ?? this.#choose(group.members, share.strategy)
    }
    return group.chosen === queue
  }

  /** @param state The credit of each queue, as JSON. */
  #chooseAfter(
    members: readonly Member[],
    strategy: RouteStrategy,
    state: string | null,
  ): { choice: string; state: string } {
    const credits = JSON.parse(state ?? '{}') as Readonly<Record<string, number>>
    const owed = members.map((member) => ({ ...member, credit: credits[member.queue] ?? 0 }))
    const choice = this.#choose(owed, strategy) ?? ''
    return {
      choice,
      state: JSON.stringify(Object.fromEntries(owed.map(({ credit, queue }) => [queue, credit]))),
    }
  }

  #choose(members: readonly Member[], strategy: RouteStrategy): string | undefined {
    const loads = new Map(members.map(({ queue }) => [queue, this.#queues.loadOf(queue)]))
    const withRoom = members.filter(({ queue }) => loads.get(queue)?.isFull === false)
    const able = withRoom.length > 0 ? withRoom : members
    if (strategy === 'random_selection') return this.#drawn(able)
    if (strategy === 'load_balanced') {
      const load = ({ queue, share }: Member): number =>
        (loads.get(queue)?.waiting ?? 0) / share.weight
      return able.reduce((least, member) => (load(member) < load(least) ? member : least)).queue
    }
    if (strategy === 'round_robin') return nextInTurn(able)
    const highest = Math.max(...able.map(({ share }) => share.priority))
    return nextInTurn(able.filter(({ share }) => share.priority === highest))
  }

  #drawn(members: readonly Member[]): string | undefined {
    let left = this.#random.next() * totalWeight(members)
    for (const { queue, share } of members) {
      left -= share.weight
      if (left < 0) return queue
    }
    return members.at(-1)?.queue
  }
}

const keyOf = (pattern: string, { strategy }: RouteShare): string => `${strategy} ${pattern}`

const totalWeight = (members: readonly Member[]): number =>
  members.reduce((sum, { share }) => sum + share.weight, 0)

/**
 * Chooses the next queue by smooth weighted round robin, as in nginx. Queues with more weight are
 * chosen more often, but not consecutively if that can be avoided.
 */
function nextInTurn(members: readonly Member[]): string | undefined {
  for (const member of members) member.credit += member.share.weight
  const [first] = members
  if (first === undefined) return undefined
  const next = members.reduce(
    (most, member) => (member.credit > most.credit ? member : most),
    first,
  )
  next.credit -= totalWeight(members)
  return next.queue
}

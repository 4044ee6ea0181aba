/**
 * Judges a history by four rules. This file states what the application's author expects of each
 * request. It knows nothing of how events are delivered, and must not learn it.
 */
import { describeRun, type History, type Request, type Task, type Violation } from './history.ts'
import type { Item } from './script.ts'

export const RULES = {
  1: 'what was confirmed takes effect',
  2: 'it reaches only the run that it was meant for',
  3: 'the effects of one key keep their order',
  4: 'one key, tenant or workflow never holds up another',
} as const

/** These workflows have the same code and the same triggers. */
const ORDERS = ['order', 'shipment']

/** An effect that a request may have, at most once. Any other effect is forbidden. */
export interface Duty {
  readonly workflow: string
  readonly request: Request
  /** The request that has started the run, if it must be a particular run. */
  readonly run?: number
  /** Whether a later request has cancelled the work, which may have been done by then. */
  readonly isCancelled?: boolean
  /** Whether other work takes its place, as in a debounce. */
  readonly isSuperseded?: boolean
  /** Whether its own key or workflow has a trouble that lasts until the repair. */
  readonly mayWait?: boolean
  /** The effects with the same workflow and sequence come in the order of their requests. */
  readonly sequence?: string
}

/** Returns the missing effects. Before the repair, troubled work need not be done. */
export function owed(history: History, moment: 'after repair' | 'before repair'): Duty[] {
  return dutiesOf(history).filter(
    (duty) =>
      isBinding(history, duty) &&
      !duty.isSuperseded &&
      !history.effects.some((effect) => fulfils(effect, duty)) &&
      (moment === 'after repair' || !isTroubled(history, duty)),
  )
}

/** Work that only the repair of other work has released was held up. The rest is lost. */
export function judgeMissing(history: History, owedBeforeRepair: readonly Duty[]): Violation[] {
  const name = ({ request, run, workflow }: Duty) =>
    `#${request.n} in '${workflow}'${run === undefined ? '' : ` for #${run}`}`
  const lost = owed(history, 'after repair').map(name)
  const late = owedBeforeRepair.map(name).filter((one) => !lost.includes(one))
  return [
    ...lost.map((one): Violation => ({ rule: 1, text: `${one} has had no effect` })),
    ...late.map((one): Violation => ({ rule: 4, text: `${one} has waited for the repair` })),
  ]
}

/** Finds the effects that should not have happened, or not in this order. */
export function judgeEffects(history: History): Violation[] {
  const found: Violation[] = []
  const duties = dutiesOf(history)
  const done = new Set<Duty>()
  const latest = new Map<string, Task>()
  for (const effect of history.effects) {
    const { item, workflow } = effect
    const report = (rule: Violation['rule'], text: string) =>
      found.push({ rule, text: `${describeRun(effect)} has handled #${item.n} ${text}` })
    const duty = duties.find((one) => fulfils(effect, one))
    if (duty === undefined) {
      const isLate = cancellationsOf(history, effect).some(({ n }) => n < item.n)
      report(isLate ? 1 : 2, isLate ? 'after its cancellation' : 'without being its recipient')
      continue
    }
    if (done.has(duty)) report(2, 'a second time')
    done.add(duty)
    if (!hasFittingTags(effect)) report(2, `under the tags ${JSON.stringify(effect.runTags)}`)
    if (
      erasureAfter(history, item) < (effect.followsRepair ? Number.POSITIVE_INFINITY : effect.run)
    )
      report(1, 'after its erasure')
    if (duty.sequence === undefined || !isBinding(history, duty)) continue
    const sequence = `${workflow} ${duty.sequence}`
    const before = latest.get(sequence)
    if (before === undefined || before.item.n <= item.n) latest.set(sequence, effect)
    else if (!isRetriedLate(history, effect, before)) report(3, `after #${before.item.n}`)
  }
  for (const task of history.cancellations)
    if (cancellationsOf(history, task).length === 0 && !isErased(history, task.item))
      found.push({ rule: 2, text: `${describeRun(task)} was cancelled by an event for another` })
  return found
}

function dutiesOf(history: History): Duty[] {
  return history.requests.flatMap((request) => dutiesFor(history, request))
}

function dutiesFor(history: History, request: Request): Duty[] {
  const { followsRename, key, n, name, tags } = request
  const ofKey = history.requests.filter((one) => one.key === key)
  const later = ofKey.filter((one) => one.n > n)
  const author = `${tags.tenant} ${tags.agent}`
  switch (name) {
    case 'order.placed':
      return (history.isCrowded ? ORDERS : ['order']).flatMap((workflow) =>
        dutiesOfOrder(history, request, workflow),
      )
    case 'start':
      return dutiesOfOrder(history, request, 'order')
    case 'chat.said':
    case 'startOrSignal': {
      // A direct call can overtake an event that is still on its way.
      const rivals = name === 'chat.said' ? later : ofKey
      const isCancelled = rivals.some((one) => one.name === 'chat.left')
      return [{ workflow: 'chat', request, isCancelled, sequence: `${key} ${name}` }]
    }
    case 'page.edited':
    case 'page.moved': {
      const isCancelled = later.some((one) => one.name === 'page.deleted')
      const isSuperseded = later.some((one) => one.name === name && hasTagsOf(one.tags, request))
      // The tenants share this key, so its order makes one wait for the other.
      const mayWait = ofKey.some((one) => history.unreadable.has(one.tags.tenant))
      return [{ workflow: 'index', request, isCancelled, isSuperseded, mayWait, sequence: key }]
    }
    case 'row.added':
      return [{ workflow: 'digest', request, sequence: `${key} ${author}` }]
    case 'api.used':
      return [{ workflow: 'bill', request, sequence: author }]
    case 'export.asked': {
      const own = history.requests.filter(
        (one) => one.name === name && one.tags.tenant === tags.tenant,
      )
      // A half full queue of events sheds the exports for which their tenant has no room.
      const mayBeShed = history.isCrowded && own.length > 1
      const mayWait = mayBeShed || own.some((one) => one.trouble === 'sticks')
      return [{ workflow: 'export', request, mayWait, sequence: key }]
    }
    case 'login.seen':
      return [
        { workflow: 'audit', request, isSuperseded: followsRename, mayWait: true },
        { workflow: 'audit-2', request, isSuperseded: !followsRename },
      ]
    case 'submit':
      return [{ workflow: 'tasks', request, sequence: key }]
    default:
      return []
  }
}

/** An order gets what is sent to its key, its user or its id, until it is cancelled or erased. */
function dutiesOfOrder(history: History, order: Request, workflow: string): Duty[] {
  const [run, mayWait] = [order.n, workflow === 'shipment']
  const cancellations = cancellationsOf(history, { workflow, run })
  const isCancelled = cancellations.length > 0 || !order.isConfirmed
  const isMeant = ({ key, n, name, target, user }: Request): boolean => {
    const follows = (...names: string[]) =>
      cancellations.some((one) => one.isConfirmed && one.n < n && names.includes(one.name))
    if (name === 'order.noted') return key === order.key && !follows('order.paid')
    if (name === 'user.moved') return user === order.user && !follows('user.deleted')
    if (name === 'order.closed') return key === order.key && !follows('order.paid', 'user.deleted')
    return n === run || (target === run && workflow === 'order')
  }
  return history.requests
    .slice(run, erasureAfter(history, order))
    .filter(isMeant)
    .map((request) => {
      return { workflow, request, run, isCancelled, mayWait, sequence: `${run} ${request.name}` }
    })
}

function cancellationsOf(
  { requests }: History,
  { run, workflow }: Pick<Task, 'run' | 'workflow'>,
): Request[] {
  const [order, ...later] = ORDERS.includes(workflow) ? requests.slice(run) : []
  return later.filter(
    ({ key, name, user }) =>
      (name === 'order.paid' && key === order?.key) ||
      (name === 'user.deleted' && user === order?.user),
  )
}

function fulfils({ item, run, workflow }: Task, duty: Duty): boolean {
  return workflow === duty.workflow && item.n === duty.request.n && run === (duty.run ?? run)
}

function isBinding(history: History, { isCancelled, request }: Duty): boolean {
  return request.isConfirmed && !isCancelled && !isErased(history, request)
}

function isTroubled(history: History, { mayWait, request, run, workflow }: Duty): boolean {
  return (
    mayWait === true ||
    history.unreadable.has(request.tags.tenant) ||
    mayBeInFailedRun(history, { workflow, item: request, run })
  )
}

/** A failed run does its work when it is retried, and later runs of its key do not wait. */
function isRetriedLate(history: History, late: Task, before: Task): boolean {
  return late.run !== before.run && mayBeInFailedRun(history, late)
}

/** The sender of a message cannot know which run of the chat has got it. */
function mayBeInFailedRun(
  { failures }: History,
  { item, run, workflow }: Pick<Task, 'item' | 'workflow'> & { readonly run: number | undefined },
): boolean {
  return failures.some(
    (failed) =>
      failed.workflow === workflow &&
      (workflow === 'chat'
        ? failed.item.key === item.key
        : failed.item.n === item.n || failed.run === run),
  )
}

/** A signal becomes part of its run, whichever of the tenant's agents has sent it. */
function hasFittingTags({ item, runTags, workflow }: Task): boolean {
  return ['chat', ...ORDERS].includes(workflow)
    ? runTags?.tenant === item.tags.tenant
    : hasTagsOf(runTags, item)
}

function hasTagsOf(given: Task['runTags'], { tags }: Item): boolean {
  return given?.tenant === tags.tenant && given.agent === tags.agent
}

function isErased(history: History, item: Item): boolean {
  return Number.isFinite(erasureAfter(history, item))
}

/** Returns the place of the request that erases an item, or Number.POSITIVE_INFINITY. */
function erasureAfter({ requests }: History, { n, tags }: Item): number {
  const erases = (one: Request) => one.name === 'erase' && one.tags.tenant === tags.tenant
  return requests.slice(n).find(erases)?.n ?? Number.POSITIVE_INFINITY
}

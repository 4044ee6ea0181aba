/**
 * Handles the orders that operators give through this node. Each order is executed on the node that
 * holds its target.
 *
 * The other node receives only the id of an order, and fetches the content from the issuing node. A
 * plain call therefore cannot change a node, and the executing node knows who is behind the order.
 */
import type { Clock, Random } from '../../../core/base/index.ts'
import { managementAnswers } from '../../../core/wire/index.ts'
import {
  type ManagementCommand,
  type ManagementOrder,
  RequestRefusal,
} from '../../../observe/http-api/index.ts'
import type { Asking } from '../../host/index.ts'
import { aliasCommands } from './action-aliases.ts'
import type { ActionRunner } from './action-runner.ts'
import { type ActionTable, bodyOf, type ListedAction } from './action-table.ts'
import type { ActionTargets, Target, TargetAnswers } from './action-targets.ts'
import {
  type ActionOrder,
  type Done,
  isRefused,
  type OrderOutcome,
  type Refused,
  refused,
} from './order.ts'
import { type ActionRequest, actionRequest } from './request.ts'

/**
 * The queries between nodes for executing orders. This is a type and not an interface, because its
 * members are looked up by query name.
 */
export type ActionAnswers = TargetAnswers & {
  /** Executes an order that another node has issued. */
  takeAction(
    question: { readonly from: string; readonly id: string },
    askingCluster?: string,
  ): Promise<OrderOutcome>
  /** Returns an order that this node has sent. */
  sentAction(id: string): ActionOrder | undefined
}

export interface ActionOrdersDeps {
  readonly env: { readonly clock: Pick<Clock, 'wall'>; readonly random: Pick<Random, 'ulid'> }
  readonly nodeId: string
  readonly table: ActionTable
  readonly targets: ActionTargets
  readonly runner: Pick<ActionRunner, 'carryOut' | 'knows' | 'record'>
  /** Queries other nodes, with a timeout long enough for an action. */
  readonly asking: Asking<ActionAnswers>
  /** Returns why another cluster may not call a function here, or undefined if it may. */
  refusalOf(cluster: string, fun: string): string | undefined
}

/**
 * The fields of the response, and whether it repeats the result of an earlier order with the same
 * key.
 */
export interface PerformedAction extends Omit<Done, 'is_secret'> {
  readonly command: string
  readonly confirm: string | null
}

interface SentOrder {
  readonly order: ActionOrder
  /** Whether the executing node has fetched the order. */
  isFetched: boolean
}

const KEYS_MAX = 10_000

export class ActionOrders {
  readonly commands: readonly ManagementCommand[]
  readonly answers: ActionAnswers
  readonly #deps: ActionOrdersDeps
  /** The orders in flight by id, so that the executing nodes can fetch them. */
  readonly #sentOrders = new Map<string, SentOrder>()
  /**
   * The executing nodes of each order, by idempotency key. A repeated order goes to the same nodes,
   * even if its target no longer exists.
   */
  readonly #nodesByKey = new Map<string, readonly string[]>()

  constructor(deps: ActionOrdersDeps) {
    const { nodeId, table, targets } = deps
    this.#deps = deps
    const commandOf = (action: ListedAction) => this.#commandOf(action)
    this.commands = [...table.all.map(commandOf), ...aliasCommands(nodeId, table, commandOf)]
    this.answers = {
      ...targets.answers,
      takeAction: ({ from, id }, cluster) => this.#takeAction(from, id, cluster),
      sentAction: (id) => {
        const sent = this.#sentOrders.get(id)
        if (sent !== undefined) sent.isFetched = true
        return sent?.order
      },
    }
  }

  #commandOf(action: ListedAction): ManagementCommand {
    const { description, name, permission, subject } = action.definition
    const isDrain = subject === 'node' && name === 'drain'
    return {
      method: 'POST',
      path: `/${subject}/{id}/${name}`,
      description,
      permission,
      query: { dry_run: 'true: change nothing, and answer what would be done' },
      body: bodyOf(action),
      answer: managementAnswers[isDrain ? '/node/{id}/drain' : '/{subject}/{id}/{action}'],
      run: async (asked) => {
        const { is_repeated: _, ...answer } = await this.perform(this.#requestOf(action, asked))
        return answer
      },
      denied: ({ actor, address, params }, why) => {
        const target = this.#deniedTarget(subject, params.id ?? '')
        const order = { ...this.#plainOrder(target), subject, action: name, actor, address }
        void this.#deps.runner.record({ ...order, force: false }, refused(403, why))
      },
    }
  }

  /**
   * Resolves the target for the audit record of a denied request. An ambiguous node name is kept as
   * it was typed.
   */
  #deniedTarget(subject: string, asked: string): Target {
    try {
      return this.#deps.targets.resolve(subject, asked)
    } catch {
      return { target: asked, name: asked, cluster_id: null }
    }
  }

  /**
   * @throws {RequestRefusal} If the request is invalid or not permitted, or its target is
   *   ambiguous.
   */
  #requestOf(action: ListedAction, asked: ManagementOrder): ActionRequest {
    const { table, targets } = this.#deps
    const target = targets.resolve(action.definition.subject, asked.params.id ?? '')
    return actionRequest(action, asked, target, table)
  }

  #orderOf({ order }: ActionRequest): ActionOrder {
    const { env, nodeId } = this.#deps
    return { ...order, id: env.random.ulid(), node_id: nodeId, at: env.clock.wall() }
  }

  /** Builds an order without input, reason or permissions, for a denied request. */
  #plainOrder(target: Target) {
    const { env, nodeId } = this.#deps
    return {
      ...target,
      id: env.random.ulid(),
      node_id: nodeId,
      input: {},
      reason: null,
      dry_run: false,
      permissions: [],
      key: null,
      at: env.clock.wall(),
    }
  }

  /**
   * Performs a request. Rejects with `RequestRefusal` if the action is refused or lacks a required
   * confirmation.
   */
  async perform(request: ActionRequest): Promise<PerformedAction> {
    const { action, confirm } = request
    const order = this.#orderOf(request)
    const { name } = order
    const typed = action.definition.confirm === true ? name : null
    if (typed !== null && confirm !== typed && !order.dry_run) {
      const { summary } = this.#done(await this.#outcomeOf(action, { ...order, dry_run: true }))
      throw new RequestRefusal(
        428,
        `${summary}. This cannot be undone: to confirm, repeat the name as "confirm"`,
        [typed],
      )
    }
    const {
      is_secret: _,
      subjects: _subjects,
      ...done
    } = this.#done(await this.#outcomeOf(action, order))
    const { command } = this.#deps.table.call(
      order.subject,
      order.target,
      order.action,
      order.input,
    )
    return { ...done, command, confirm: typed }
  }

  /** @throws {RequestRefusal} If the outcome is a refusal. */
  #done(outcome: OrderOutcome): Done {
    if (!isRefused(outcome)) return outcome
    const { message, reason, status, suggestions } = outcome.refusal
    throw new RequestRefusal(status, message, suggestions, reason)
  }

  async #outcomeOf(action: ListedAction, order: ActionOrder): Promise<OrderOutcome> {
    const { nodeId, runner, targets } = this.#deps
    const nodes = await this.#nodesFor(action, order)
    if ('refusal' in nodes) {
      if (!order.dry_run) await runner.record(order, nodes)
      return order.subject === 'node' ? withNamePrefix(order.name, nodes) : nodes
    }
    const outcomes = await Promise.all(
      nodes.map(async (node) => {
        const here = { ...order, node_id: node }
        const outcome = await (node === nodeId ? runner.carryOut(here) : this.#send(here))
        const named = withNamePrefix(targets.nameOf(node), outcome)
        // With several nodes, prefix each summary with the name of its node.
        return nodes.length === 1 || isRefused(named)
          ? named
          : { ...named, summary: `${targets.nameOf(node)}: ${named.summary}` }
      }),
    )
    const outcome = combinedOutcome(outcomes)
    // A refused order may go to other nodes when it is repeated.
    if (isRefused(outcome) && !outcomes.some(isUnknown)) this.#nodesByKey.delete(order.key ?? '')
    const isRepeated = !isRefused(outcome) && outcome.is_repeated === true
    // Executing nodes write their own audit records, so record here only if this node was not one
    // of them.
    if (!order.dry_run && !isRepeated && !nodes.includes(nodeId))
      await runner.record(order, outcome)
    return outcome
  }

  async #send(order: ActionOrder): Promise<OrderOutcome> {
    const { asking, env, nodeId } = this.#deps
    const { node_id: node } = order
    if (!asking.askableNodes().has(node))
      return refused(409, 'it cannot be asked: it runs without monitoring')
    const id = env.random.ulid()
    const sent: SentOrder = { order, isFetched: false }
    this.#sentOrders.set(id, sent)
    const outcome = await asking.ask(node, 'takeAction', { from: nodeId, id })
    this.#sentOrders.delete(id)
    if (outcome !== undefined) return outcome
    if (sent.isFetched) {
      const why = 'it does not answer, so the outcome is unknown: check its audit log'
      return refused(503, why, { is_unknown: true })
    }
    return refused(503, 'it does not answer: nothing was done')
  }

  async #takeAction(from: string, id: string, cluster: string | undefined): Promise<OrderOutcome> {
    const { asking, env, nodeId, refusalOf, runner, table } = this.#deps
    const sent = await asking.ask(from, 'sentAction', id)
    if (sent?.node_id !== nodeId) return refused(403, `${from} has given it no such order`)
    // Use the local clock. Actions compare this time with local message times, and the other node's
    // clock may be wrong.
    const order = { ...sent, at: env.clock.wall() }
    // Apply the federation rules, or another cluster could use actions to do what its clients may
    // not call.
    const { calls = [] } = table.find(order.subject, order.action)?.definition ?? {}
    const needed = [`${order.subject}_${order.action.replaceAll('-', '_')}`, ...calls]
    const fun = needed.find((one) => cluster !== undefined && refusalOf(cluster, one) !== undefined)
    if (fun === undefined) return runner.carryOut(order, from)
    const why = `its federation_config lets cluster ${cluster} do no ${fun}`
    await runner.record(order, refused(403, why), from)
    return refused(403, why)
  }

  async #nodesFor(action: ListedAction, order: ActionOrder): Promise<readonly string[] | Refused> {
    const { nodeId, runner, targets } = this.#deps
    const { dry_run: isDry, key } = order
    if (key === null || isDry) return targets.nodesFor(order, action)
    const known = () => this.#nodesByKey.get(key) ?? (runner.knows(key) ? [nodeId] : undefined)
    const found = known() ?? (await targets.nodesFor(order, action))
    // A concurrent request with the same key may have removed the target in the meantime.
    if ('refusal' in found) return known() ?? found
    for (const old of this.#nodesByKey.keys()) {
      if (this.#nodesByKey.size < KEYS_MAX) break
      this.#nodesByKey.delete(old)
    }
    this.#nodesByKey.set(key, found)
    return found
  }
}

function isUnknown(outcome: OrderOutcome): boolean {
  return isRefused(outcome) && outcome.refusal.is_unknown === true
}

/** Prefixes the message of a refusal with the name of the node that refused. */
function withNamePrefix(name: string, outcome: OrderOutcome): OrderOutcome {
  if (!isRefused(outcome)) return outcome
  const { refusal } = outcome
  return { refusal: { ...refusal, message: `${name}: ${refusal.message}` } }
}

/**
 * Combines the outcomes for separate targets with the same name. The order counts as done if it
 * succeeded for any of them.
 */
function combinedOutcome(outcomes: readonly OrderOutcome[]): OrderOutcome {
  const [first] = outcomes as readonly [OrderOutcome]
  if (outcomes.length === 1) return first
  const done = outcomes.filter((outcome): outcome is Done => !isRefused(outcome))
  const texts = outcomes.map((one) => (isRefused(one) ? one.refusal.message : one.summary))
  const summary = [...new Set(texts)].join('; ')
  const [best] = done.toSorted(
    (a, b) => Number(a.status === 'unchanged') - Number(b.status === 'unchanged'),
  )
  if (best === undefined)
    return isRefused(first)
      ? refused(first.refusal.status, summary, {
          ...(first.refusal.reason && { reason: first.refusal.reason }),
        })
      : first
  return { ...best, summary, details: summed(done.map(({ details }) => details)) }
}

/** Merges details. Numbers are summed, and for any other value the first one wins. */
function summed(all: readonly Done['details'][]): Done['details'] {
  const sum: Record<string, unknown> = {}
  for (const details of all) {
    for (const [name, value] of Object.entries(details)) {
      const before = sum[name]
      if (typeof value === 'number' && typeof before === 'number') sum[name] = before + value
      else sum[name] ??= value
    }
  }
  return sum
}

/**
 * Executes orders on the node that they concern. It validates the order, runs the action, and
 * persists the audit record before responding.
 */

import {
  type ActionDefinition,
  type ActionOutcome,
  NeededError,
} from '../../../cluster/contract/index.ts'
import type { Env } from '../../../core/base/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import { type KeyValueStore, type Promised, StorageError } from '../../../core/storage/index.ts'
import { FORCE_NEEDED, type Subject } from '../../../core/wire/index.ts'
import type { Audit } from '../../../observe/audit/index.ts'
import { ActionJournal } from './action-journal.ts'
import type { ActionTable, ListedAction } from './action-table.ts'
import {
  type ActionOrder,
  type Done,
  isRefused,
  type OrderOutcome,
  type Refused,
  reasonOf,
  refused,
  whatOf,
} from './order.ts'

export interface ActionRunnerDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly settings: Pick<Settings, 'clusterId' | 'mgmtEnabled'>
  readonly table: ActionTable
  readonly audit: Pick<Audit, 'latest' | 'record'>
  /**
   * Resolves with the reason why other nodes need this one, or undefined if it can be taken out of
   * service.
   */
  neededBecause(): Promise<string | undefined>
  readonly replacedSettings?: Map<string, string>
  /** Set for a passive node that cannot change its database. */
  readonly readOnlyBecause?: string | undefined
}

/** Maximum time that the caller waits for a result. The action continues afterwards. */
const ANSWER_MS = 8_000

export class ActionRunner {
  readonly #deps: ActionRunnerDeps
  readonly #journal: ActionJournal

  constructor(deps: ActionRunnerDeps) {
    this.#deps = deps
    this.#journal = new ActionJournal(deps.env)
  }

  /**
   * Opens the journal and finishes the orders that were running when the node was killed.
   * @param keys The node's key-value store.
   */
  open(keys: Pick<Promised<KeyValueStore>, 'list' | 'put' | 'remove'>): Promise<void> {
    return this.#journal.open(keys, (order, plan) => this.#resume(order, plan))
  }

  /** Whether an order with this key was carried out here. */
  knows(key: string): boolean {
    return this.#journal.has(key)
  }

  /** @param via The node that sent the order, or undefined if it was issued on this node. */
  async carryOut(order: ActionOrder, via?: string): Promise<OrderOutcome> {
    const { readOnlyBecause } = this.#deps
    // The audit log cannot be written either.
    if (readOnlyBecause !== undefined && !order.dry_run) return refused(409, readOnlyBecause)
    const action = this.#deps.table.find(order.subject, order.action)
    const refusal = await this.#refusalOf(action, order, via)
    if (refusal !== undefined || action === undefined) {
      const outcome = refusal ?? this.#missing(order)
      if (!order.dry_run) await this.record(order, outcome, via)
      return outcome
    }
    if (order.dry_run) return this.#preview(action, order)
    const work = this.#journal.once(order, {
      // Only actions that are resumed after a restart need a plan.
      ...(action.definition.endsWithProcess !== true && {
        plan: () => this.#preview(action, order),
      }),
      run: () => this.#run(action, order, via),
      isPrivate: action.definition.privateInputs?.some((name) => name in order.input) === true,
    })
    if (action.definition.isAwaited === true) return work
    return this.#withinTime(work, { ...order, id: this.#journal.recordId(order) })
  }

  #missing({ action, subject }: ActionOrder): Refused {
    return this.#deps.table.isOff({ subject, name: action })
      ? refused(403, `its setting mgmt_disabled_actions switches off ${subject}.${action}`)
      : refused(
          409,
          `it knows no action ${subject} ${action}: it runs another version, or without that system`,
        )
  }

  async #refusalOf(
    action: ListedAction | undefined,
    order: ActionOrder,
    via: string | undefined,
  ): Promise<Refused | undefined> {
    if (via !== undefined && !this.#deps.settings.mgmtEnabled) {
      const why = 'it accepts no changes from other nodes, because mgmt_enabled is not set there'
      return refused(403, why)
    }
    if (action === undefined) return this.#missing(order)
    const { definition, source } = action
    if (!order.permissions.includes(definition.permission)) {
      const why = `${order.actor} may not do this: it needs the permission ${definition.permission}`
      return refused(403, why)
    }
    if (source.api() === undefined)
      return refused(409, `it has no ${order.subject}s: that is switched off there`)
    if (definition.takesNodeOut !== true || order.force) return undefined
    const why = await this.#deps.neededBecause()
    return why === undefined ? undefined : refused(409, why, { reason: FORCE_NEEDED })
  }

  async #preview({ definition, source }: ListedAction, order: ActionOrder): Promise<OrderOutcome> {
    try {
      const summary = await definition.preview(source.api(), argumentsOf(order))
      return { status: 'dry_run', summary, details: {}, undo: null, audit_id: null }
    } catch (error) {
      return refusalFor(error)
    }
  }

  /**
   * @param plan The plan stored before the node was killed, or undefined if the action is starting
   *   now.
   */
  async #run(
    action: ListedAction,
    order: ActionOrder,
    via?: string,
    plan?: string,
  ): Promise<OrderOutcome> {
    const { definition, source } = action
    const orderArguments = { ...argumentsOf(order), isResumed: plan !== undefined }
    let outcome: OrderOutcome
    try {
      const done = this.#done(definition, order, await definition.run(source.api(), orderArguments))
      const setting = done.status === 'unchanged' ? undefined : definition.replaces?.(order.input)
      if (setting && order.reverts !== undefined) this.#deps.replacedSettings?.delete(setting)
      else if (setting)
        this.#deps.replacedSettings?.set(setting, `${order.subject} ${order.action}`)
      outcome =
        plan === undefined
          ? done
          : {
              ...done,
              summary: `${plan}; the node was killed meanwhile. When it started again: ${done.summary}`,
            }
    } catch (error) {
      outcome = failureOf(error, plan !== undefined)
    }
    await this.record(order, outcome, via)
    return outcome
  }

  #done(definition: ActionDefinition, order: ActionOrder, outcome: ActionOutcome): Done {
    const { details = {}, isSecret = false, status = 'applied', subjects, summary } = outcome
    return {
      status,
      summary: summary ?? `${whatOf(order)} was ${definition.done}`,
      details: details as Done['details'],
      undo: status === 'unchanged' ? null : this.#undoOf(definition, order, outcome),
      audit_id: order.id,
      ...(subjects !== undefined && { subjects }),
      ...(isSecret && { is_secret: true }),
    }
  }

  #undoOf(
    { undoneBy }: ActionDefinition,
    { cluster_id: cluster, subject, target }: ActionOrder,
    { undo = undoneBy === undefined ? null : { action: undoneBy } }: ActionOutcome,
  ): Done['undo'] {
    if (undo === null) return null
    const id = undo.name === undefined ? target : `${cluster}/${undo.name}`
    return this.#deps.table.call(subject, id, undo.action, undo.input as Done['details'], undo.url)
  }

  /**
   * Responds with `accepted` if the action takes too long. It then continues, and is recorded when
   * it ends.
   */
  async #withinTime(work: Promise<OrderOutcome>, order: ActionOrder): Promise<OrderOutcome> {
    const { promise, resolve } = Promise.withResolvers<OrderOutcome>()
    const cancel = this.#deps.env.timers.after(ANSWER_MS, () =>
      resolve({
        status: 'accepted',
        summary: `${order.action} of ${whatOf(order)} has not finished yet: the audit log will show its outcome`,
        details: {},
        undo: null,
        audit_id: order.id,
      }),
    )
    const outcome = await Promise.race([work, promise])
    cancel()
    return outcome
  }

  /**
   * Handles an action that was running when the node was killed. It is either run to completion or
   * recorded as not completed.
   */
  async #resume(order: ActionOrder, plan: string | null): Promise<OrderOutcome> {
    const { audit, table } = this.#deps
    const action = table.find(order.subject, order.action)
    // Search without a time limit, because the clock may have been set back.
    const known = audit.latest(0, Number.POSITIVE_INFINITY).find(({ id }) => id === order.id)
    // The order was already refused, so the action must not run now.
    if (known?.outcome === 'refused') return refused(409, known.text)
    if (known !== undefined)
      return {
        status: 'applied',
        summary: known.text,
        details: {},
        undo: known.undo_call ?? null,
        audit_id: order.id,
      }
    if (action !== undefined && plan !== null) return this.#run(action, order, undefined, plan)
    const mayBeDone = action?.definition.privateInputs !== undefined
    const refusal = refused(
      409,
      'its node was restarted in the meantime',
      mayBeDone ? { is_unknown: true } : {},
    )
    await this.record(order, refusal)
    return refusal
  }

  /**
   * Writes the outcome of an order to the audit log.
   * @returns The id of the audit record.
   */
  async record(order: ActionOrder, outcome: OrderOutcome, via?: string): Promise<string> {
    const { audit, table } = this.#deps
    const { action, actor, address, cluster_id: clusterId, id, reason, subject, target } = order
    const done = table.find(subject, action)?.definition.done ?? `changed by ${action}`
    const undo = isRefused(outcome) ? null : outcome.undo
    const isChange = !isRefused(outcome) && outcome.status !== 'unchanged'
    return audit.record({
      id,
      actor,
      address,
      through: via ?? null,
      outcome: isRefused(outcome) ? 'refused' : 'done',
      text: isRefused(outcome) ? refusalText(order, done, outcome) : outcome.summary,
      subjects: (isRefused(outcome) ? undefined : outcome.subjects) ?? subjectsOf(order),
      clusterId,
      undo: undo?.command ?? null,
      undoCall: undo,
      reason,
      action: `${subject}.${action}`,
      target,
      reverts: isChange ? order.reverts : undefined,
    })
  }
}

/** Builds the arguments that an action receives from an order. */
function argumentsOf(order: ActionOrder) {
  const { actor, address, at, force, id, input, name, reason, target } = order
  const by = { actor, address, reason, isForced: force }
  return { name, target, input, id, at, ...by, isResumed: false }
}

function refusalFor(error: unknown): Refused {
  const reason = reasonOf(error)
  return error instanceof NeededError
    ? refused(409, reason, { reason: FORCE_NEEDED })
    : refused(409, reason)
}

/**
 * Converts an error into a refusal. An interrupted action may have done part of its work, so the
 * outcome is then marked as unknown.
 */
function failureOf(error: unknown, wasKilled: boolean): Refused {
  const reason = reasonOf(error)
  if (wasKilled) {
    const why = `the node was killed during the action, and could not resume it: ${reason}`
    return refused(409, why, { is_unknown: true })
  }
  if (!(error instanceof StorageError)) return refusalFor(error)
  const why = `${reason}. The action may be partly done: check what is left, and try again`
  return refused(409, why, { is_unknown: true })
}

/** @param done The past participle from the action's definition, such as `drained`. */
function refusalText(order: ActionOrder, done: string, { refusal }: Refused): string {
  const { is_unknown: isUnknown, message } = refusal
  const what = whatOf(order)
  return isUnknown
    ? `Whether ${what} was ${done} is not known: ${message}`
    : `${what} was not ${done}: ${message}`
}

const KINDS: ReadonlySet<string> = new Set(['cluster', 'function', 'node', 'queue', 'topic'])

/** Returns the links for the audit record. Only subjects that have a dashboard page are linked. */
function subjectsOf({ name, subject, target }: ActionOrder): readonly Subject[] {
  return KINDS.has(subject) ? [{ kind: subject as Subject['kind'], id: target, text: name }] : []
}

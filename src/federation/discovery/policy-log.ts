/**
 * Persists the namespace rules across restarts, along with an audit log of who validated or changed
 * them. Each audit entry is written atomically with the rules that it produced.
 */

import {
  type NamespacePolicy,
  type PolicySettings,
  readRules,
} from '../../cluster/authorization/index.ts'
import type { LogScope } from '../../core/base/index.ts'
import { readIntact, type StateStorage, StorageError } from '../../core/storage/index.ts'
import { namespaceRule, type PolicyAuditEntry, policyAuditEntry } from '../../core/wire/index.ts'

/** The number of audit entries that are retained. */
const ENTRIES_MAX = 500

interface State {
  /** The rules that were in the settings when these rules were applied. */
  readonly configured: string
  readonly enabled: boolean
  readonly default_allow: boolean
  readonly rules: readonly unknown[]
}

/** Where the log is stored. */
export interface PolicyLogPlace {
  readonly name: string
  storage(): Pick<StateStorage, 'logs'> | undefined
}

export class PolicyLog {
  readonly #policy: NamespacePolicy
  readonly #log: LogScope
  readonly #place: PolicyLogPlace
  /** The rules from the settings, in serialized form. */
  readonly #configured: string

  /** @param policy The policy, which must still be as the settings define it. */
  constructor(policy: NamespacePolicy, log: LogScope, place: PolicyLogPlace) {
    this.#policy = policy
    this.#log = log
    this.#place = place
    this.#configured = stateText('', policy)
  }

  /**
   * Reapplies the most recently applied rules, unless the rules in the settings have changed since
   * then.
   * @returns The latest audit entries, and whether the stored rules were applied.
   */
  async restore(): Promise<{
    readonly entries: readonly PolicyAuditEntry[]
    readonly isApplied: boolean
  }> {
    const { logs } = this.#place.storage() ?? {}
    if (logs === undefined) return { entries: [], isApplied: false }
    const { next, state } = await logs.bounds(this.#place.name)
    const texts = await logs.read(this.#place.name, next - ENTRIES_MAX, ENTRIES_MAX)
    const entryOf = (text: string) =>
      policyAuditEntry.read(JSON.parse(text), { text, now: 0, dropped: [] }, 0)
    const entries = texts.flatMap(
      (text) =>
        readIntact(this.#log, 'an entry of the audit of namespace rules', () => entryOf(text)) ??
        [],
    )
    const applied = state === null ? undefined : stateOf(state)
    const isApplied = applied?.configured === this.#configured
    if (isApplied)
      this.#policy.apply({
        enabled: applied.enabled,
        defaultAllow: applied.default_allow,
        rules: readRules(applied.rules).rules,
      })
    return { entries, isApplied }
  }

  /**
   * Stores an audit entry, and resolves once it is stored. Rejects with StorageError if the write
   * fails.
   * @param applied The rules that result from the entry, if it changes them.
   */
  async write(entry: PolicyAuditEntry, applied?: PolicySettings): Promise<void> {
    const { logs } = this.#place.storage() ?? {}
    if (logs === undefined) return
    const { first, next } = await logs.write(this.#place.name, {
      entries: [policyAuditEntry.write(entry)],
      state: applied && stateText(this.#configured, applied),
    })
    if (next - first > 2 * ENTRIES_MAX) await logs.trim(this.#place.name, next - ENTRIES_MAX)
  }
}

/**
 * Parses the stored rules. Damage is an error, because a node without its rules would expose what
 * they hide.
 * @throws {StorageError} If the stored rules are damaged.
 */
function stateOf(text: string): State {
  try {
    return JSON.parse(text) as State
  } catch (cause) {
    throw damagedRules(cause)
  }
}

function damagedRules(cause: unknown): StorageError {
  const remedy =
    'restore a backup with mpreg storage restore, or move the storage away and apply the rules again'
  const message = `the namespace rules in the storage are damaged: ${remedy}`
  return new StorageError('storage_damaged', message, { cause })
}

function stateText(configured: string, { defaultAllow, enabled, rules }: PolicySettings): string {
  const head = JSON.stringify({ configured, enabled, default_allow: defaultAllow })
  return `${head.slice(0, -1)},"rules":[${rules.map((rule) => namespaceRule.write(rule)).join(',')}]}`
}

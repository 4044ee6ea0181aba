/**
 * Applies the rules of `coordination_rights`, which say who may read and write which shared
 * settings and take which locks.
 */
import { type NameSet, nameSet } from '../../../core/base/index.ts'
import { type Caller, knownIdentity } from '../../../core/rpc/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import { CoordinationDeniedError } from '../../../core/wire/index.ts'

/** How a caller is identified: by the name of its token or key, and by its tenant. */
export type Asker = Pick<Caller, 'identity' | 'isAdmin' | 'viewerTenant'>

interface Rule {
  readonly prefix: string
  readonly writers: NameSet
  readonly readers: NameSet
}

export class Rights {
  /** The rules, with the longest prefix first. */
  readonly #rules: readonly Rule[]

  /**
   * @param rights The configured rules. Writers may also read. If a rule lists no readers, every
   *   caller may read.
   */
  constructor(rights: Settings['coordinationRights']) {
    this.#rules = rights
      .map(({ prefix, readers, writers }) => ({
        prefix,
        readers: nameSet(readers),
        writers: nameSet(writers),
      }))
      .sort((a, b) => b.prefix.length - a.prefix.length)
  }

  mayRead(asker: Asker, name: string): boolean {
    return this.#denyingRule(asker, 'read', name) === undefined
  }

  /** @throws {CoordinationDeniedError} If the caller may not access `name` in the requested way. */
  demand(asker: Asker, what: 'read' | 'write', name: string): void {
    const rule = this.#denyingRule(asker, what, name)
    if (rule === undefined) return
    const who = knownIdentity(asker) ?? asker.viewerTenant ?? 'a caller whose token no node names'
    throw new CoordinationDeniedError(
      `${who} may not ${what} ${name}: list it under ${what === 'read' ? 'readers' : 'writers'} of the prefix "${rule.prefix}" in coordination_rights`,
    )
  }

  /** Returns the rule that denies the access, or undefined if the access is allowed. */
  #denyingRule(asker: Asker, what: 'read' | 'write', name: string): Rule | undefined {
    if (asker.isAdmin) return undefined
    const rule = this.#rules.find(({ prefix }) => name.startsWith(prefix))
    if (rule === undefined || isOneOf(rule.writers, asker)) return undefined
    const isReader = rule.readers.size === 0 || isOneOf(rule.readers, asker)
    return what === 'read' && isReader ? undefined : rule
  }
}

function isOneOf(names: NameSet, asker: Asker): boolean {
  const identity = knownIdentity(asker)
  const { viewerTenant: tenant } = asker
  return (identity !== null && names.has(identity)) || (tenant !== null && names.has(tenant))
}

/**
 * Who may read and write which shared settings, and take which locks: the rules of
 * `coordination_rights`.
 */
import { type NameSet, nameSet } from '../../../base/index.ts'
import { type Caller, knownIdentity } from '../../../rpc/index.ts'
import type { Settings } from '../../../settings/index.ts'
import { CoordinationDeniedError } from '../../../wire/index.ts'

/** By what a caller is known: the name of its token or key, and its tenant. */
export type Asker = Pick<Caller, 'identity' | 'isAdmin' | 'viewerTenant'>

interface Rule {
  readonly prefix: string
  readonly writers: NameSet
  readonly readers: NameSet
}

export class Rights {
  /** The longest prefix first. */
  readonly #rules: readonly Rule[]

  /** @param rights those who write may also read; no readers: everybody may */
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
    return this.#refusing(asker, 'read', name) === undefined
  }

  /** @throws CoordinationDeniedError */
  demand(asker: Asker, what: 'read' | 'write', name: string): void {
    const rule = this.#refusing(asker, what, name)
    if (rule === undefined) return
    const who = knownIdentity(asker) ?? asker.viewerTenant ?? 'a caller whose token no node names'
    throw new CoordinationDeniedError(
      `${who} may not ${what} ${name}: list it under ${what === 'read' ? 'readers' : 'writers'} of the prefix "${rule.prefix}" in coordination_rights`,
    )
  }

  /** Undefined: it may. */
  #refusing(asker: Asker, what: 'read' | 'write', name: string): Rule | undefined {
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

/**
 * The result of an atomic operation, which changes one entry depending on its current value:
 * compare and swap, increment, append or extend the TTL.
 */

import { RawJson } from '../../../core/wire/index.ts'
import { type AtomicOperation, type CacheMetadata, keptValue } from '../../wire/index.ts'
import type { Copy } from '../copies/copy.ts'
import { CacheInputError } from '../errors.ts'
import type { Change } from '../levels.ts'
import { conditionsIn } from './constraints.ts'
import { arrayOf, elementsOf, identityOf, kindOf, numberIn, sumText } from './json-parts.ts'

export interface AtomicResult {
  readonly success: boolean
  /** The value before the operation. For a missing entry, this is the operation's initial value. */
  readonly old_value: RawJson
  readonly new_value: RawJson | null
  readonly error_message: string | null
  readonly constraint_violations: readonly string[]
}

interface Kind {
  /** Returns the JSON text that is used as the old value when the entry is missing. */
  begin(operation: AtomicOperation): string
  /** Returns the new value as JSON text, or the reason why the operation fails. */
  next(old: string, operation: AtomicOperation): string | Failure
  /**
   * When the operation fails on a missing entry. `'if asked'` means that it fails only if the
   * client set `create_if_missing` to false.
   */
  readonly needsEntry: 'if asked' | 'always' | 'never'
}

class Failure {
  readonly message: string

  constructor(message: string) {
    this.message = message
  }
}

const KINDS: ReadonlyMap<string, Kind> = new Map<string, Kind>([
  ['test_and_set', swap('Test condition failed')],
  ['compare_and_swap', swap('Compare condition failed')],
  ['increment', count(1)],
  ['decrement', count(-1)],
  ['append', extend((old, more) => [old, more])],
  ['prepend', extend((old, more) => [more, old])],
  ['extend_ttl', { begin: () => 'null', next: (old) => old, needsEntry: 'always' }],
])
export const ATOMIC_OPERATIONS: readonly string[] = [...KINDS.keys()]

/**
 * Returns a function that applies an atomic operation to the current entry.
 * @param metadata The metadata of the new value. If undefined, the old value's metadata is kept.
 * @throws {CacheInputError} If the operation is invalid.
 */
export function atomicChange(
  operation: AtomicOperation,
  metadata: CacheMetadata | undefined,
): (present: Copy | undefined) => Change<AtomicResult> {
  const { create_if_missing: mayCreate, operation_type: type, ttl_seconds: ttl } = operation
  const kind = KINDS.get(type)
  if (kind === undefined) throw new CacheInputError(`Unsupported atomic operation: ${type}`)
  if (ttl === null ? type === 'extend_ttl' : !(ttl > 0))
    throw new CacheInputError(`${type} needs ttl_seconds above 0, not ${ttl}`)
  const conditions = conditionsIn(operation.conditions)

  return (present) => {
    const old = present?.value ?? new RawJson(kind.begin(operation))
    const refuse = (message: string, violations: readonly string[] = []): Change<AtomicResult> => ({
      answer: {
        success: false,
        old_value: old,
        new_value: null,
        error_message: message,
        constraint_violations: violations,
      },
    })
    if (conditions.isCreateOnly && present !== undefined) return refuse('Key already exists')
    const needsEntry =
      kind.needsEntry === 'always' || (kind.needsEntry === 'if asked' && mayCreate === false)
    if (needsEntry && present === undefined) return refuse('Key not found')
    const next = kind.next(old.text, operation)
    if (next instanceof Failure) return refuse(next.message)
    const value = keptValue(new RawJson(next), 'new_value')
    const violations = conditions.violations(value)
    if (violations.length > 0) return refuse(violations.join('; '), violations)
    return {
      answer: {
        success: true,
        old_value: old,
        new_value: value,
        error_message: null,
        constraint_violations: [],
      },
      // A missing entry reads as null, so an entry whose value becomes null is deleted.
      value: next === 'null' ? null : value,
      metadata: { ...metadata, ...(ttl !== null && { ttl_seconds: ttl }) },
    }
  }
}

function swap(failure: string): Kind {
  return {
    begin: () => 'null',
    next: (old, { expected_value: expected, new_value: value }) =>
      identityOf(old) === identityOf(expected.text) ? value.text : new Failure(failure),
    needsEntry: 'never',
  }
}

function count(sign: 1 | -1): Kind {
  return {
    begin: ({ initial_value: initial }) => (initial.text === 'null' ? '0' : initial.text),
    next(old, { increment_by: by }) {
      if (numberIn(old) === undefined) return new Failure('Value is not numeric')
      return sumText(old, sign * by) ?? new Failure('Value is out of range')
    },
    needsEntry: 'if asked',
  }
}

function extend(inOrder: (old: string, more: string) => readonly [string, string]): Kind {
  return {
    begin({ initial_value: initial, new_value: more }) {
      if (initial.text !== 'null') return initial.text
      return kindOf(more.text) === 'a text' ? '""' : '[]'
    },
    next(old, { new_value: { text: more } }) {
      const kinds = [kindOf(old), kindOf(more)]
      if (kinds[0] === 'a text' && kinds[1] === 'a text') {
        const [first, second] = inOrder(old, more)
        return first.slice(0, -1) + second.slice(1)
      }
      if (kinds[0] !== 'an array') return new Failure('Incompatible types for append/prepend')
      const [first, second] = inOrder(old, kinds[1] === 'an array' ? more : `[${more}]`)
      return arrayOf([...elementsOf(first), ...elementsOf(second)]).text
    },
    needsEntry: 'if asked',
  }
}

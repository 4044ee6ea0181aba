/**
 * The result of an operation on an entry that holds a data structure: a set, list, map, counter,
 * sorted set, queue or stack.
 */

import { parseJson } from '../../../core/wire/index.ts'
import { keptValue, type StructureOperation } from '../../wire/index.ts'
import type { Copy } from '../copies/copy.ts'
import type { Change } from '../levels.ts'
import { type Operands, operandsOf } from './operands.ts'
import { type Done, STRUCTURES, type StructureKind } from './structure-kinds.ts'

export interface StructureResult {
  readonly success: boolean
  readonly value: unknown
  readonly changed: boolean
  /** The size of the structure after the operation. */
  readonly size: number
  /** Whether the entry existed before the operation. */
  readonly exists: boolean
  readonly error_message: string | null
}

/**
 * Returns an error message if the structure type or the operation is not supported, otherwise
 * undefined.
 */
export function structureProblem({
  operation,
  structure_type: type,
}: StructureOperation): string | undefined {
  const kind = STRUCTURES.get(type)
  if (kind === undefined) return `Unsupported data structure: ${type}`
  return Object.hasOwn(kind.operations, operation)
    ? undefined
    : `Unsupported ${type} operation: ${operation}`
}

/**
 * Returns a function that applies a structure operation to the current entry.
 * @param wanted An operation for which {@link structureProblem} reports no problem.
 * @throws {CacheInputError} From the returned function, if the entry holds another kind of value.
 */
export function structureChange(
  wanted: StructureOperation,
): (present: Copy | undefined) => Change<StructureResult> {
  const kind = STRUCTURES.get(wanted.structure_type) as StructureKind
  const operate = kind.operations[wanted.operation] as (
    structure: unknown,
    operands: Operands,
  ) => Done
  const operands = operandsOf(wanted)
  const { create_if_missing: mayCreate } = parseJson(wanted.options.text) as {
    readonly create_if_missing?: unknown
  }

  return (present) => {
    const structure = kind.read(present?.value?.text ?? kind.empty)
    const done = operate(structure, operands)
    const isRefused = present === undefined && mayCreate === false && done.isChanged === true
    const changed = done.isChanged === true && !isRefused
    const failure = isRefused ? 'Key not found' : done.failure
    const answer: StructureResult = {
      success: failure === undefined,
      value: isRefused ? null : done.value,
      changed,
      size: isRefused ? 0 : kind.size(structure),
      exists: present !== undefined,
      error_message: failure ?? null,
    }
    return changed ? { answer, value: keptValue(kind.write(structure), 'value') } : { answer }
  }
}

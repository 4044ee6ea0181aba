/** In the whole catalog, each function name belongs to one id, and each id to one name. */
import { MpregError } from '../../../core/wire/index.ts'

/** Describes why an entry cannot map its function name to its id. */
export interface FunctionConflict {
  readonly kind: 'name' | 'id'
  /** The name or id that is taken. */
  readonly taken: string
  /** The id or name that `taken` is already mapped to. */
  readonly mappedTo: string
}

/** Thrown when the name or id of a local function already belongs to another function. */
export class FunctionConflictError extends MpregError {
  override readonly name = 'FunctionConflictError'
  readonly code: 'name_conflict' | 'id_conflict'

  constructor({ kind, taken, mappedTo }: FunctionConflict) {
    super(`Function ${kind} conflict: ${taken} already mapped to ${mappedTo}`)
    this.code = kind === 'name' ? 'name_conflict' : 'id_conflict'
  }
}

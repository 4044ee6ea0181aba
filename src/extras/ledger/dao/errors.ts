import { MpregError } from '../../../core/wire/index.ts'

/** An organisation refused an operation because its rules do not allow it. Nothing was changed. */
export class DaoError extends MpregError {
  override readonly name = 'DaoError'
  readonly code = 'refused_by_dao'
}

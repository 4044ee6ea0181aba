import { MpregError } from '../../core/wire/index.ts'

/** A run cannot be exported, or a file is not the export of a run that this release can replay. */
export class RunExportError extends MpregError {
  override readonly name = 'RunExportError'
  readonly code = 'invalid_run_export'
}

import { MpregError } from '../../../core/wire/index.ts'

/** The processes of a machine cannot run with the given configuration. */
export class ProcessesError extends MpregError {
  override readonly name = 'ProcessesError'
  readonly code = 'processes_refused'
}

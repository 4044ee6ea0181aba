import { MpregError } from '../../wire/index.ts'

/** The processes of a machine can not run as they are configured. */
export class ProcessesError extends MpregError {
  override readonly name = 'ProcessesError'
  readonly code = 'processes_refused'
}

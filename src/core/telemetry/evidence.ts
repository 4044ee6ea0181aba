/** A profile or heap snapshot of the process could not be taken. */
import { MpregError } from '../wire/index.ts'

export class EvidenceRefusedError extends MpregError {
  /**
   * `EVIDENCE_BUSY` means that another capture is in progress, and `EVIDENCE_UNAVAILABLE` that the
   * runtime does not support captures.
   */
  readonly code: 'EVIDENCE_BUSY' | 'EVIDENCE_UNAVAILABLE'

  constructor(
    message: string,
    options: { readonly code: EvidenceRefusedError['code']; readonly cause?: unknown },
  ) {
    super(message, options)
    this.name = 'EvidenceRefusedError'
    this.code = options.code
  }
}

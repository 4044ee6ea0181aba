/** What `run.continueAsNew` returns. */
import { copyValue } from '../../core/wire/browser.ts'
import type { Continuation } from './workflow-api.ts'

export class NextGeneration implements Continuation {
  readonly isContinuation = true
  readonly input: unknown

  constructor(input: unknown) {
    this.input = copyValue(input)
  }
}

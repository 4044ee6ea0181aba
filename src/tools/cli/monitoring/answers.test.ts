import { expect, it } from 'vitest'
import { answerFailure } from './answers.ts'

const failureOf = (error: object, status = 404) =>
  answerFailure({ url: 'http://node', status, text: '', body: { error }, latencyMs: 1 }).message

it("prints the node's reason as a sentence, followed by what an administrator can do", () => {
  expect(failureOf({ message: 'there is no node web-3. Did you mean web-2?' })).toBe(
    'Error: there is no node web-3. Did you mean web-2?',
  )
  expect(failureOf({ message: 'it is the last one', reason: 'force_needed' }, 409)).toBe(
    'Error: it is the last one. An administrator can add --force.',
  )
})

import { expect, it, onTestFinished, vi } from 'vitest'
import { REDACTED } from '../../../src/core/telemetry/index.ts'
import { taggedDeadLetters } from '../../../src/jobs/server/front/tagged-messages.ts'

it('lists dead letters without working out the forms of their errors', async () => {
  const text = vi.spyOn(REDACTED, 'text')
  onTestFinished(() => text.mockRestore())
  const letters = [{ message: { message_id: 'a', options: { headers: {} } }, detail: 'no stock' }]
  const operations = { taggedLetters: async () => ['a'], lettersOf: async () => letters }
  const queue = { name: 'mails', operations } as never
  expect(await taggedDeadLetters(queue, { a: 'b' }, 5, Number.POSITIVE_INFINITY)).toEqual(letters)
  expect(text).not.toHaveBeenCalled()
})

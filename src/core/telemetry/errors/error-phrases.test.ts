import { expect, it } from 'vitest'
import { errorFingerprint } from '../work/names.ts'
import { ErrorPhrases, messageOf } from './error-phrases.ts'

const LONG = `no delivery to Ada ${'who lives far away '.repeat(20)}in Larkspur Lane`
const erased = (message: string, text: string) => new ErrorPhrases([message]).erasedFrom(text)

it.each([
  ['no delivery to Ada', 'The error is: Error: no delivery to Ada. Fix it.'],
  ['no delivery to Ada', 'Error: no delivery\n  to Ada\n    at label (file.ts:1:1)'],
  ['Ada', "step 'label' failed: Error: Ada (run 7)"],
  ['Ada has 12 orders of 20240', errorFingerprint('Error: Ada has 12 orders of 20240')],
  [LONG, `Error: ${LONG}`.slice(0, 200)],
  [LONG, `${LONG.slice(0, 300)} (message 7)`],
  [LONG, `Runs fail with ${LONG.slice(0, 22)}…`],
  [LONG.slice(0, 290), LONG],
])('erases "%s" from a text that quotes it (%#)', (message, text) => {
  expect(erased(message, text)).toContain('(erased)')
  expect(erased(message, text)).not.toMatch(/Ada|Larkspur/)
})

it.each([
  ['no delivery to Ada', 'Error: no delivery to Adam'],
  ['no delivery to Ada', 'Error: no delivery to Bob'],
  ['timeout', 'timeout'],
  ['timeout', 'The timeout of the queue is too short.'],
  ['timeout', 'Error: timeout of a call'],
])('leaves a text that only resembles "%s" (%#)', (message, text) => {
  expect(erased(message, text)).toBe(text)
})

it('finds no message in a strict form, or in a text of its own', () => {
  const forms = ['Error (message withheld)', 'Max retries exceeded', "step 'a' failed: Error: Ada"]
  expect(forms.map(messageOf)).toEqual([undefined, undefined, 'Ada'])
})
